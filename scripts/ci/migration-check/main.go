package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

func main() {
	script := flag.String("script", "scripts/placement-oracle", "the `program` that starts the reference")
	binary := flag.String("treenode", "", "the treenode `program` (default: built from source)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *script, *binary)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "migration-check:", err)
	}
	switch {
	case errors.Is(err, stage.ErrMissing):
		os.Exit(stage.ExitMissing)
	case err != nil:
		os.Exit(1)
	}
}

func run(ctx context.Context, script, binary string) error {
	start := time.Now()
	dir, err := os.MkdirTemp("", "migration-check-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	if binary, err = stage.Program(ctx, binary, dir); err != nil {
		return err
	}
	reference, err := stage.StartReference(ctx, script)
	if err != nil {
		return err
	}
	defer reference.Stop()
	o := &oracle{reference}
	ready := time.Since(start)
	if err := populate(ctx, o); err != nil {
		return fmt.Errorf("filling the reference: %w", err)
	}
	fmt.Printf("the reference is filled (after %.1f s); %.1f s\n", ready.Seconds(), time.Since(start).Seconds())
	m := &migration{ctx: ctx, binary: binary, dir: dir, oracle: o.URL}
	if err := m.run(); err != nil {
		return err
	}
	fmt.Printf("nothing was lost; %.1f s\n", time.Since(start).Seconds())
	return nil
}
