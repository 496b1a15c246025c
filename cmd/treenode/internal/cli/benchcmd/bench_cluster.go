package benchcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/bench"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/local"
)

// maxProfileBytes limits the size of a downloaded profile.
const maxProfileBytes = 64 << 20

// probeTimeout limits the request that detects whether a target is a treenode.
const probeTimeout = 2 * time.Second

// measureLocalCluster starts a temporary cluster, benchmarks it, and stops it.
func (o *benchFlags) measureLocalCluster(ctx context.Context) (result bench.Result, err error) {
	dir, err := os.MkdirTemp(o.dir, "treenode-bench-")
	if err != nil {
		return result, err
	}
	started := false
	defer func() {
		if started { // if the start failed, keep the logs
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	binary, err := os.Executable()
	if err != nil {
		return result, err
	}
	options := local.Options{Binary: binary, Dir: dir, Nodes: o.nodes, Args: append([]string{"--log-level", "warn"}, o.nodeArgs...)}
	options.Log = io.Discard        // so that a full disk cannot hide why a node has failed
	profiles := map[string]string{} // addresses by node
	if o.profile != "" {
		if profiles, err = profileAddresses(o.nodes); err != nil {
			return result, err
		}
		options.ArgsOf = func(id string) []string { return []string{"--pprof", profiles[id]} }
	}
	cluster, err := local.New(options)
	if err != nil {
		return result, err
	}
	defer func() {
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmdutil.ShutdownTimeout)
		defer cancel()
		err = errors.Join(err, cluster.Stop(stop))
	}()
	if err := cluster.Start(); err != nil {
		return result, err
	}
	ready, cancel := context.WithTimeout(ctx, cmdutil.StartTimeout)
	defer cancel()
	if err := cluster.WaitReady(ready); err != nil {
		return result, err
	}
	started = true
	native, err := client.New(cluster.Endpoints())
	if err != nil {
		return result, err
	}
	defer native.Close()
	leader, urls, err := leaderFirst(ctx, native, cluster)
	if err != nil {
		return result, err
	}
	name := fmt.Sprintf("treenode, %d nodes", o.nodes)
	if o.leaderOnly {
		urls, name = urls[:1], name+", leader only"
	}
	run := o.Options
	if len(run.Workloads) == 1 {
		run.Keep = true // skip cleanup: nothing runs afterwards, and the cluster is deleted
	}
	if o.profile != "" {
		run.Measuring = func(ctx context.Context, row string, d time.Duration) func() error {
			return startProfile(ctx, profiles[leader], o.profileFile(row), d)
		}
	}
	t := bench.Target{Name: name, URLs: urls, Token: o.token, Skip: o.skip, Native: native, Client: native}
	return bench.Run(ctx, &t, run)
}

// nativeClient returns a client for the target, or nil if it is not a treenode.
func (o *benchFlags) nativeClient(ctx context.Context, urls []string) *client.Client {
	options := []client.Option{client.WithToken(o.token), client.WithTokenOverHTTP()}
	if o.tls != nil {
		options = append(options, client.WithTLS(o.tls))
	}
	c, err := client.New(urls, options...)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if _, err := c.Cluster(ctx); err != nil {
		c.Close()
		return nil
	}
	return c
}

// leaderFirst returns the leader's ID and the URLs of all nodes, the leader's first, so that a
// single client talks to the leader.
func leaderFirst(ctx context.Context, c *client.Client, cluster *local.Cluster) (leader string, urls []string, err error) {
	status, err := c.Cluster(ctx)
	if err != nil {
		return "", nil, err
	}
	for _, n := range cluster.Nodes {
		if url := "http://" + n.API; n.ID == status.LeaderID {
			urls = append([]string{url}, urls...)
		} else {
			urls = append(urls, url)
		}
	}
	return status.LeaderID, urls, nil
}

// profileAddresses picks a free pprof address for each node.
func profileAddresses(nodes int) (map[string]string, error) {
	ports, err := local.FreePorts(nodes)
	all := map[string]string{}
	for i, port := range ports {
		all[fmt.Sprintf("n%d", i+1)] = local.Loopback(port)
	}
	return all, err
}

// profileFile returns the path for a row's profile. It includes the row's name unless only that row
// runs.
func (o *benchFlags) profileFile(row string) string {
	if len(o.Only) == 1 && o.Only[0] == row {
		return o.profile
	}
	ext := filepath.Ext(o.profile)
	return strings.TrimSuffix(o.profile, ext) + "-" + row + ext
}

// startProfile starts a CPU profile of duration d. The returned function waits until it is written.
func startProfile(ctx context.Context, address, file string, d time.Duration) func() error {
	done := make(chan error, 1)
	go func() { done <- fetchProfile(ctx, address, file, d) }()
	return func() error { return <-done }
}

func fetchProfile(ctx context.Context, address, file string, d time.Duration) (err error) {
	seconds := max(1, int(d.Seconds()))
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", address, seconds)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, resp.Body.Close()) }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, resp.Status)
	}
	profile, err := io.ReadAll(io.LimitReader(resp.Body, maxProfileBytes))
	if err != nil {
		return err
	}
	return os.WriteFile(file, profile, 0o600)
}
