package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
)

// The ports can be fixed, because the script provides a network namespace.
var (
	apiAddresses  = []string{"127.0.0.1:18700", "127.0.0.1:18701", "127.0.0.1:18702"}
	peerAddresses = []string{"127.0.0.1:18710", "127.0.0.1:18711", "127.0.0.1:18712"}
)

// treenode is a cluster of three nodes.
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
