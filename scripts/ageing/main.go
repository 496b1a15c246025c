package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/scripts/stage"
)

const (
	nodes       = 3
	memoryBytes = 512 << 20
)

// Exit codes.
const (
	exitFailed = 1
	exitUsage  = 2
	exitUnable = 4
)

func main() {
	rounds := flag.Int("rounds", 10, "`number` of rounds in each of the ten periods")
	claims := flag.Int("claims", 640, "`number` of claims for addresses in each round")
	program := flag.String("program", "", "the treenode to test (default: that of this tree)")
	flag.Parse()
	if *rounds < 1 || *claims < 0 || flag.NArg() > 0 {
		flag.Usage()
		os.Exit(exitUsage)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *program, *rounds, *claims)
	stop()
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "ageing:", err)
	if _, ok := errors.AsType[*stage.UnsupportedError](err); ok {
		os.Exit(exitUnable)
	}
	os.Exit(exitFailed)
}

// run starts the cluster and tests it. After a failure, it keeps the nodes' logs.
func run(ctx context.Context, program string, rounds, claims int) error {
	dir, err := os.MkdirTemp("", "treenode-ageing-")
	if err != nil {
		return err
	}
	program, err = stage.Program(ctx, program, dir)
	if err == nil {
		err = runIn(ctx, dir, program, rounds, claims)
	}
	if logs, _ := filepath.Glob(filepath.Join(dir, "*.log")); err != nil && len(logs) > 0 {
		return fmt.Errorf("%w\nthe nodes' logs are in %s", err, dir)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

func runIn(ctx context.Context, dir, program string, rounds, claims int) (err error) {
	profilePorts, err := local.FreePorts(nodes)
	if err != nil {
		return err
	}
	cluster, err := stage.StartCluster(ctx, stage.Config{
		Program: program, Dir: dir, Nodes: nodes, Loopback: true, Disks: true, MemoryBytes: memoryBytes,
		ArgsOf: func(node int, dataDir string) []string {
			return []string{
				"--pprof", local.Loopback(profilePorts[node]), "--backup-dir", filepath.Join(dataDir, "backups"),
				"--audit-dir", filepath.Join(dataDir, auditDir), "--audit-file-mib", "16", "--audit-files", "4",
			}
		},
		Client: []client.Option{client.WithTimeout(stage.WaitTimeout), client.WithAttemptTimeout(stage.WaitTimeout / 4)},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	t := &trial{
		cluster: cluster, rounds: rounds, profilePorts: profilePorts, away: nobody,
		reconciler: newReconciler(cluster, program, claims),
	}
	start := time.Now()
	first, last, err := t.play(ctx)
	if err != nil {
		return err
	}
	printTable(first, last)
	fmt.Printf("- %d rounds in %v; each node has %d MiB of memory and %d MiB of disk\n",
		last.rounds, time.Since(start).Round(time.Second), memoryBytes>>20, stage.DiskBytes>>20)
	return nil
}
