package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

const (
	runs          = 3
	runTime       = 600 * time.Millisecond
	warmUpTime    = runTime / 3
	warmUpCallers = 16
	manyCallers   = 64
	maxPoolSize   = 1 << 20
)

// options are the flags.
type options struct{ treenode, postgres, dir string }

func main() {
	var o options
	flag.StringVar(&o.treenode, "treenode", "treenode", "treenode's `program`")
	flag.StringVar(&o.postgres, "postgres", "", "connection `string` of the primary, whose table ids is replaced")
	flag.StringVar(&o.dir, "dir", "", "`directory` for the nodes' data (default: the temporary one)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o, flag.Args(), os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "side-by-side-postgres:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, args []string, out io.Writer) error {
	if o.postgres == "" {
		return errors.New("-postgres is missing; run scripts/side-by-side-postgres")
	}
	sizes, err := parseSizes(args)
	if err != nil {
		return err
	}
	db, err := connectPostgres(ctx, o.postgres)
	if err != nil {
		return fmt.Errorf("PostgreSQL: %w", err)
	}
	defer db.pool.Close()
	fmt.Fprintln(out, progressHeader)
	var all []row
	for _, size := range sizes {
		rows, err := measurePool(ctx, o, db, size, out)
		if err != nil {
			return fmt.Errorf("pool of %d ids: %w", size, err)
		}
		all = append(all, rows...)
	}
	printSummary(out, all, db.version)
	return nil
}

func parseSizes(args []string) ([]int, error) {
	if len(args) == 0 {
		return []int{400, 4000, 40_000, 65_536}, nil
	}
	var sizes []int
	for _, arg := range args {
		size, err := strconv.Atoi(arg)
		if err != nil || size < 1 || size > maxPoolSize {
			return nil, fmt.Errorf("size %q is not a number from 1 to %d", arg, maxPoolSize)
		}
		sizes = append(sizes, size)
	}
	return sizes, nil
}

// measurePool measures one size of pool, on new treenode nodes. It prints each row to out.
func measurePool(ctx context.Context, o options, db *postgres, size int, out io.Writer) (rows []row, err error) {
	nodes, err := startTreenode(ctx, o.treenode, o.dir)
	if err != nil {
		return nil, fmt.Errorf("treenode: %w", err)
	}
	defer func() { err = errors.Join(err, nodes.stop()) }()
	var pools [numStores]*pool
	for i, s := range [numStores]store{
		rangePool{nodes.client, "range"}, foundRangePool{rangePool{nodes.client, "found-range"}}, providerPool{nodes.client}, db,
	} {
		pools[i], err = newPool(ctx, storeNames[i], s, size)
		if err != nil {
			return nil, err
		}
	}
	pools[inPostgres].missRetries = skipLockedRetries

	order := rand.New(rand.NewPCG(1, 1)).Perm(size) //nolint:gosec // every run takes the same ids
	for _, percent := range []int{0, 50, 99, 100} {
		ids := order[size-pools[0].free : size*percent/100]
		for _, p := range pools {
			if err := p.fill(ctx, ids); err != nil {
				return nil, fmt.Errorf("%s: %w", p.name, err)
			}
		}
		for _, callers := range []int{1, manyCallers} {
			r := row{size: size, percent: percent, callers: callers}
			if err := r.measure(ctx, pools); err != nil {
				return nil, err
			}
			fmt.Fprintln(out, r.progress())
			rows = append(rows, r)
		}
	}
	return rows, nil
}

// measure sets the results of r. The stores take turns, because a machine's speed varies.
func (r *row) measure(ctx context.Context, pools [numStores]*pool) (err error) {
	for run := range runs {
		for i, p := range pools {
			r.results[i][run], err = p.load(ctx, r.callers, runTime)
			if err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}
	}
	return nil
}
