package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/scripts/stage"
)

// etcdCluster is a running etcd.
type etcdCluster struct {
	endpoints []string // client URLs
	members   []*exec.Cmd
	start     func(member int) error // also after the member was killed
	stop      func()
}

// startEtcd starts a cluster with the given program, and waits until it is healthy.
func startEtcd(ctx context.Context, w workload, program string) (*etcdCluster, error) {
	ports, err := local.FreePorts(2 * w.nodes)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(w.dir, "")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var members sync.WaitGroup
	c := &etcdCluster{members: make([]*exec.Cmd, w.nodes), stop: func() { cancel(); members.Wait() }}
	url := func(i int) string { return "http://" + local.Loopback(ports[i]) }
	var peers []string
	for i := range w.nodes {
		c.endpoints, peers = append(c.endpoints, url(2*i)), append(peers, fmt.Sprintf("e%d=%s", i, url(2*i+1)))
	}
	c.start = func(i int) error {
		endpoint := c.endpoints[i]
		cmd := exec.CommandContext(ctx, program, "--name", fmt.Sprint("e", i), "--data-dir", filepath.Join(dir, fmt.Sprint(i)), //nolint:gosec // the program to measure
			"--listen-client-urls", endpoint, "--advertise-client-urls", endpoint, "--listen-peer-urls", url(2*i+1),
			"--initial-advertise-peer-urls", url(2*i+1), "--initial-cluster", strings.Join(peers, ","))
		if err := cmd.Start(); err != nil {
			return fmt.Errorf("%w; Debian has it in etcd-server and etcd-client", err)
		}
		members.Go(func() { _ = cmd.Wait() })
		c.members[i] = cmd
		return nil
	}
	for i := range w.nodes {
		if err := c.start(i); err != nil {
			c.stop()
			return nil, err
		}
	}
	probe := http.Client{Timeout: stage.RequestTimeout}
	for _, endpoint := range c.endpoints {
		err := stage.Until(ctx, stage.WaitTimeout, func() error {
			resp, err := probe.Get(endpoint + "/health")
			if err != nil {
				return err
			}
			if resp.StatusCode != http.StatusOK {
				err = errors.New(resp.Status)
			}
			return errors.Join(err, resp.Body.Close())
		})
		if err != nil {
			c.stop()
			return nil, fmt.Errorf("etcd is not healthy: %w", err)
		}
	}
	return c, nil
}
