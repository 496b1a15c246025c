package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/treenode/treenode/scripts/ci/openstack/cloud"
	"github.com/treenode/treenode/scripts/stage"
)

// scenario runs in its own directory and returns a summary.
type scenario func(ctx context.Context, c commands, dir string) (string, error)

// scenarios are the scenarios by name.
var scenarios = map[string]scenario{"cli": onCluster(runCLI), "nova": onCluster(runNova), "cloud": runCloud}

// commands holds the paths of the executables.
type commands struct{ treenode, openstack, python string }

func main() {
	var c commands
	flag.StringVar(&c.treenode, "treenode", "", "the treenode `program` (default: built from source)")
	flag.StringVar(&c.openstack, "openstack", "openstack", "the openstack `command`")
	flag.StringVar(&c.python, "python", "/usr/bin/python3", "the `interpreter` that has Nova")
	flag.Parse()
	names := flag.Args()
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return scenarios[name] == nil }) {
		fmt.Fprintln(os.Stderr, "usage: openstack [flags] cli|nova|cloud...")
		flag.PrintDefaults()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, c, names)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "openstack:", err)
	}
	switch {
	case errors.Is(err, stage.ErrMissing):
		os.Exit(stage.ExitMissing)
	case err != nil:
		os.Exit(1)
	}
}

func run(ctx context.Context, c commands, names []string) error {
	dir, err := os.MkdirTemp("", "treenode-openstack-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	c.treenode, err = stage.Program(ctx, c.treenode, dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		start := time.Now()
		subdir := filepath.Join(dir, name)
		if err := os.Mkdir(subdir, 0o700); err != nil {
			return err
		}
		what, err := scenarios[name](ctx, c, subdir)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		fmt.Printf("%s: %s; %.0f s\n", name, what, time.Since(start).Seconds())
	}
	return nil
}

func runCloud(ctx context.Context, c commands, dir string) (string, error) {
	return cloud.Play(ctx, c.treenode, c.python, dir)
}

// onCluster returns a scenario that runs play against a new cluster.
func onCluster(play func(context.Context, commands, *stage.Cluster) (string, error)) scenario {
	return func(ctx context.Context, c commands, dir string) (what string, err error) {
		nodes, err := stage.StartCluster(ctx, stage.Config{Program: c.treenode, Args: []string{"--policy-mode", "legacy"}, Dir: dir, Nodes: 3, Loopback: true})
		if err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, nodes.End(ctx)) }()
		if what, err = play(ctx, c, nodes); err != nil {
			return "", err
		}
		digest, err := nodes.Digest(ctx)
		return fmt.Sprintf("%s, with the leader killed in the middle; all nodes have digest %.12s", what, digest.Digest), err
	}
}

// pickVictim returns the leader, to be killed, and another node.
func pickVictim(ctx context.Context, nodes *stage.Cluster) (victim, survivor int, err error) {
	victim, err = nodes.Leader(ctx)
	return victim, (victim + 1) % nodes.Len(), err
}
