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
	binary := flag.String("binary", "", "the `program` to drill (default: built from source)")
	keep := flag.Bool("keep", false, "keep the working directory")
	timeout := flag.Duration("timeout", 2*time.Minute, "time limit, not counting the build")
	flag.Parse()
	if flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *binary, *keep, *timeout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "restore-drill:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, binary string, keep bool, timeout time.Duration) (err error) {
	dir, err := os.MkdirTemp("", "treenode-drill-")
	if err != nil {
		return err
	}
	defer func() {
		if keep {
			fmt.Println("everything is in", dir)
			return
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	if binary, err = stage.Program(ctx, binary, dir); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	d := &drill{binary: binary, dir: dir, began: time.Now()}
	if err := d.begin(ctx); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			d.showLogs()
		}
		err = errors.Join(err, d.nodes.Close())
	}()
	if err := d.play(ctx); err != nil {
		return err
	}
	d.logf("done")
	return nil
}
