package main

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/placement"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/ui"
)

// historiesPerOracle limits the histories per reference process, which slows down as data accumulates.
const historiesPerOracle = 120

// oracle is a reference service that this command starts and periodically restarts.
type oracle struct {
	*stage.Reference
	script    string
	histories int
}

func (o *oracle) start(ctx context.Context) (err error) {
	o.histories = 0
	o.Reference, err = stage.StartReference(ctx, o.script)
	if errors.Is(err, stage.ErrMissing) {
		return exitError{err, stage.ExitMissing}
	}
	return err
}

// startOurs returns this service's URLs and a function that stops it.
func startOurs(ctx context.Context, o options) ([]string, func() error, error) {
	switch {
	case len(o.ours) > 0:
		return o.ours, func() error { return nil }, nil
	case o.cluster > 0:
		return startCluster(ctx, o.cluster)
	}
	handler, err := inProcess()
	if err != nil {
		return nil, nil, err
	}
	server := httptest.NewServer(handler)
	return []string{server.URL}, func() error { server.Close(); return nil }, nil
}

// inProcess returns this service's handler on a store without Raft, including the redirect to the web
// UI.
func inProcess() (http.Handler, error) {
	policy, err := policy.New(policy.Legacy, nil)
	if err != nil {
		return nil, err
	}
	of, err := placement.New(storetest.New(), placement.Config{Policy: policy})
	if err != nil {
		return nil, err
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ui.IsBrowserRequest(r) {
			ui.Redirect(w)
			return
		}
		of.ServeHTTP(w, r)
	}), nil
}

// startCluster builds the program and starts nodes of it.
func startCluster(ctx context.Context, nodes int) ([]string, func() error, error) {
	dir, err := os.MkdirTemp("", "differential-")
	if err != nil {
		return nil, nil, err
	}
	remove := func() error { return os.RemoveAll(dir) }
	binary, err := stage.Program(ctx, "", dir)
	if err != nil {
		return nil, nil, errors.Join(err, remove())
	}
	cluster, err := stage.StartCluster(ctx, stage.Config{
		Program: binary, Dir: dir, Nodes: nodes, Loopback: true, Args: []string{"--policy-mode", string(policy.Legacy)},
	})
	if err != nil {
		return nil, nil, errors.Join(err, remove())
	}
	return cluster.Endpoints(), func() error { return errors.Join(cluster.End(ctx), remove()) }, nil
}
