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
	"slices"
	"strings"
	"syscall"
	"time"
)

// Exit codes.
const (
	exitUncaught = 1
	exitUsage    = 2
	exitUnable   = 4
)

const usage = `Puts known bugs back into the program, one at a time, and shows that the fault
campaign or a test notices each. The source files are never touched.

Usage: go run ./scripts/mutations [FLAG...]

Examples:
  go run ./scripts/mutations                       # all: the campaign first, then the tests
  go run ./scripts/mutations -list
  go run ./scripts/mutations -by test              # over an hour, no privileges needed
  go run ./scripts/mutations -only no-dedupe,two-steps -seed 7 -duration 10s
  go run ./scripts/mutations -by campaign -runs 3 -o json > mutations.json

Exit codes: 0 every mutation was noticed or is a known miss, 1 one was not
noticed, 2 wrong usage, 4 a mutation no longer fits or could not be run.

Flags:
`

// options are the flags.
type options struct {
	list     bool
	chosen   []mutation
	by       []string
	seed     uint64
	runs     int
	nodes    int
	duration time.Duration
	output   string
}

var errUsage = errors.New("see --help")

// parse parses the flags and prints flag errors to errs.
func parse(args []string, errs io.Writer) (options, error) {
	var o options
	var only, by string
	flags := flag.NewFlagSet("mutations", flag.ContinueOnError)
	flags.SetOutput(errs)
	flags.Usage = func() {
		fmt.Fprint(errs, usage)
		flags.PrintDefaults()
	}
	flags.BoolVar(&o.list, "list", false, "list the mutations and the checks that should catch them")
	flags.StringVar(&only, "only", "", "`names` of mutations, comma-separated (default: all)")
	flags.StringVar(&by, "by", "campaign,test", "`checks` to try, in this order: campaign, test")
	flags.Uint64Var(&o.seed, "seed", 0, "`seed` of each fault's first campaign run; later runs count up from it (default: random)")
	flags.IntVar(&o.runs, "runs", 1, "`number` of campaign runs for each fault of a mutation")
	flags.IntVar(&o.nodes, "nodes", 3, "`number` of nodes in the campaign: 3 or 5")
	flags.DurationVar(&o.duration, "duration", 20*time.Second, "`time` that the clients work in each campaign run")
	flags.StringVar(&o.output, "o", "text", "`format` of the report: text or json")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q: %w", flags.Arg(0), errUsage)
	}
	o.chosen = mutations()
	if only != "" {
		all := o.chosen
		o.chosen = nil
		for name := range strings.SplitSeq(only, ",") {
			i := slices.IndexFunc(all, func(m mutation) bool { return m.name == name })
			if i < 0 {
				return o, fmt.Errorf("only: there is no mutation %q: %w", name, errUsage)
			}
			o.chosen = append(o.chosen, all[i])
		}
	}
	o.by = strings.Split(by, ",")
	for _, b := range o.by {
		if b != byCampaign && b != byTest {
			return o, fmt.Errorf("by: %q is neither campaign nor test: %w", b, errUsage)
		}
	}
	switch {
	case o.runs < 1 || o.runs > 1000:
		return o, fmt.Errorf("runs: %d is not from 1 to 1000: %w", o.runs, errUsage)
	case o.nodes != 3 && o.nodes != 5:
		return o, fmt.Errorf("nodes: %d is neither 3 nor 5: %w", o.nodes, errUsage)
	case o.duration < 5*time.Second || o.duration > 10*time.Minute:
		return o, fmt.Errorf("duration: %v is not from 5s to 10m: %w", o.duration, errUsage)
	case o.output != "text" && o.output != "json":
		return o, fmt.Errorf("o: %q is neither text nor json: %w", o.output, errUsage)
	}
	for o.seed == 0 {
		o.seed = rand.Uint64N(1 << 32) //nolint:gosec // short enough to type
	}
	return o, nil
}

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, out, errs io.Writer) int {
	o, err := parse(args, errs)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		if errors.Is(err, errUsage) {
			fmt.Fprintln(errs, "mutations:", err)
		}
		return exitUsage
	}
	if o.list {
		writeList(out, o.chosen)
		return 0
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	all, err := check(ctx, o, errs)
	write := writeText
	if o.output == "json" {
		write = writeJSON
	}
	if err := errors.Join(err, write(out, all)); err != nil {
		fmt.Fprintln(errs, "mutations:", err)
		return exitUnable
	}
	if slices.ContainsFunc(all, func(r result) bool { return r.unexpectedMiss() }) {
		return exitUncaught
	}
	return 0
}

// check tries the mutations. On error it also returns the results so far.
func check(ctx context.Context, o options, errs io.Writer) ([]result, error) {
	root, err := repository(ctx)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "treenode-mutations-*")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // in the temporary directory
	// Check that all mutations apply and compile before trying any.
	overlays, stale := make([]string, len(o.chosen)), error(nil)
	for i, m := range o.chosen {
		overlays[i], err = writeOverlay(m, root, dir)
		if err == nil {
			err = compile(ctx, m, root, overlays[i])
		}
		stale = errors.Join(stale, err)
	}
	if stale != nil {
		return nil, stale
	}
	c := &campaign{options: o, root: root, dir: dir, timeouts: timeouts{}}
	all := []result{}
	for i, m := range o.chosen {
		fmt.Fprintf(errs, "mutations: %s (%d of %d)\n", m.name, i+1, len(o.chosen))
		begin := time.Now()
		r, err := c.try(ctx, m, overlays[i])
		if err != nil {
			return all, fmt.Errorf("%s: %w", m.name, err)
		}
		r.Seconds = time.Since(begin).Seconds()
		// A full run takes hours, so what it has found must not depend on its end.
		fmt.Fprintln(errs, " ", r.summary())
		all = append(all, r)
	}
	return all, nil
}

// try runs each enabled detector until one catches the mutation.
func (c *campaign) try(ctx context.Context, m mutation, overlay string) (result, error) {
	r := result{Mutation: m.name, CaughtBy: byNothing, Known: m.whyMissed}
	for _, by := range c.by {
		var how string
		switch {
		case by == byCampaign && len(m.faults) > 0:
			found, seed, tried, err := c.catch(ctx, m, overlay)
			if err != nil {
				return r, err
			}
			r.Tried = append(r.Tried, tried...)
			how, r.Seed = found, seed
		case by == byCampaign:
			r.Tried = append(r.Tried, "campaign: cannot detect it: "+m.whyNoFaults)
		case m.test.name == "":
			r.Tried = append(r.Tried, "test: none covers it")
		default:
			found, err := m.test.catch(ctx, c.root, overlay, c.dir, c.timeouts)
			if err != nil {
				return r, err
			}
			if found == "" {
				r.Tried = append(r.Tried, m.test.String()+": passed")
			} else {
				how = m.test.String() + ": " + found
			}
		}
		if how != "" {
			r.CaughtBy = by
			r.How = how
			r.Known = ""
			return r, nil
		}
	}
	return r, nil
}
