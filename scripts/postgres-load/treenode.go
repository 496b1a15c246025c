package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/client"
)

const (
	idClass    = "CUSTOM_ID"
	idPrefix   = "id-"
	parentName = "pool"
	// A large pool does not fit into one transaction.
	providersPerCall = 2000
	claimsPerCall    = 1000
)

// The ports can be fixed, because the script provides a network namespace.
var (
	apiAddresses  = []string{"127.0.0.1:18700", "127.0.0.1:18701", "127.0.0.1:18702"}
	peerAddresses = []string{"127.0.0.1:18710", "127.0.0.1:18711", "127.0.0.1:18712"}
)

var oneID = map[string]int64{idClass: 1}

// treenode is a store of three nodes, with a provider for each id.
type treenode struct {
	client *client.Client
	nodes  []*exec.Cmd
	dir    string
}

// startTreenode starts a new cluster with its data below parentDir. The client's first call waits for a leader.
func startTreenode(ctx context.Context, program, parentDir string) (*treenode, error) {
	var endpoints []string
	for _, address := range apiAddresses {
		endpoints = append(endpoints, "http://"+address)
	}
	c, err := client.New(endpoints, client.WithTimeout(time.Minute))
	if err != nil {
		return nil, err
	}
	t := &treenode{client: c}
	t.dir, err = os.MkdirTemp(parentDir, "treenode-")
	if err != nil {
		return nil, errors.Join(err, t.stop())
	}
	for i, address := range apiAddresses {
		id := fmt.Sprint("n", i)
		node := exec.CommandContext(ctx, program, "serve", "--node-id", id, "--data-dir", filepath.Join(t.dir, id), //nolint:gosec // the program to measure
			"--listen", address, "--peer-listen", peerAddresses[i], "--bootstrap-expect", "3", "--join", strings.Join(peerAddresses, ","))
		node.Env = []string{"HOME=" + t.dir} // the user's settings must not change the defaults
		if err := node.Start(); err != nil {
			return nil, errors.Join(err, t.stop())
		}
		t.nodes = append(t.nodes, node)
	}
	return t, nil
}

// stop kills the nodes and removes their data.
func (t *treenode) stop() error {
	t.client.Close()
	for _, node := range t.nodes {
		node.Process.Kill() //nolint:errcheck // it may have exited
		node.Wait()         //nolint:errcheck // it was killed
	}
	return os.RemoveAll(t.dir)
}

// cpuTime returns the CPU time that all nodes have used so far.
func (t *treenode) cpuTime() (time.Duration, error) {
	var total time.Duration
	for _, node := range t.nodes {
		// This is what clock_getcpuclockid returns on Linux. The times in /proc are too coarse.
		clock := int32(^node.Process.Pid<<3 | 2) //nolint:gosec // a process ID has at most 22 bits
		var used unix.Timespec
		if err := unix.ClockGettime(clock, &used); err != nil {
			return 0, fmt.Errorf("read a node's CPU time: %w", err)
		}
		total += time.Duration(used.Nano())
	}
	return total, nil
}

func providerName(id int) string { return idPrefix + strconv.Itoa(id) }

func (t *treenode) create(ctx context.Context, size int) error {
	if _, err := t.client.CreateResourceClass(ctx, idClass); err != nil {
		return err
	}
	if _, err := t.client.CreateProvider(ctx, client.CreateProvider{Name: parentName}); err != nil {
		return err
	}
	inventories := map[string]client.Inventory{idClass: {Total: 1}}
	providers := make([]client.PopulateProvider, size)
	for id := range providers {
		providers[id] = client.PopulateProvider{Name: providerName(id), Parent: parentName, Inventories: inventories}
	}
	for part := range slices.Chunk(providers, providersPerCall) {
		if _, err := t.client.Populate(ctx, part...); err != nil {
			return err
		}
	}
	return nil
}

func (t *treenode) occupy(ctx context.Context, ids []int) error {
	for part := range slices.Chunk(ids, claimsPerCall) {
		var claims []client.ConsumerClaim
		for _, id := range part {
			allocation := client.Allocation{Provider: providerName(id), Resources: oneID}
			claims = append(claims, client.ConsumerClaim{UUID: uuid.NewString(), Allocations: []client.Allocation{allocation}})
		}
		if _, err := t.client.Claim(ctx, claims...); err != nil {
			return err
		}
	}
	return nil
}

func (t *treenode) claim(ctx context.Context) (lease, error) {
	query := client.Question{Below: parentName, Groups: []client.Group{{Resources: oneID}}}
	resp, err := t.client.ClaimFound(ctx, client.FindClaim{Question: query})
	if errors.Is(err, client.ErrNothingFits) {
		return lease{}, errFull
	}
	if err != nil {
		return lease{}, err
	}
	chosen := resp.Chosen[0]
	name := chosen.Allocations[0].Name
	id, err := strconv.Atoi(strings.TrimPrefix(name, idPrefix))
	if err != nil {
		return lease{}, fmt.Errorf("%w: provider %q is not an id", errWrong, name)
	}
	return lease{id: id, owner: chosen.Consumer}, nil
}

func (t *treenode) release(ctx context.Context, l lease) error {
	_, err := t.client.Release(ctx, l.owner)
	return err
}
