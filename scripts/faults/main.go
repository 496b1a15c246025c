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
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// Exit codes.
const (
	exitFailed    = 1
	exitUsage     = 2
	exitUndecided = 3
	exitUnable    = 4
)

// maxRuns caps the runs of one campaign.
const maxRuns = 100_000

const usage = `Runs clients against a real cluster while injecting faults, and checks that
nothing was lost, applied twice or read incorrectly.

Usage: scripts/fault-campaign [FLAG...]      or, in scripts/faults: go run . [FLAG...]

Each run uses the next fault and the next seed; the first seed selects the first
fault. A run prints its result. If it did not pass, or with -keep, report.txt,
report.json, timeline.svg, history.json and the nodes' logs are kept under -out.

Examples:
  scripts/fault-campaign                                 # 10 runs, faults in turn
  scripts/fault-campaign -list
  scripts/fault-campaign -runs 3 -faults kill-leader,pause-leader -nodes 5
  scripts/fault-campaign -runs 1 -seed 42 -mix -faults partition-flap,kill-follower
  scripts/fault-campaign -runs 200 -jobs 3 -o json > campaign.json
  scripts/fault-campaign -for 9m -jobs 2                 # a time-limited campaign, as in CI
  scripts/fault-campaign -previous v1.0.0 -faults rolling-upgrade,mixed-versions
  scripts/fault-campaign -sum campaign.json other.json   # statistics of both

After the last run comes a table: for each fault the outcomes, how long no write
was acknowledged, and how long it took until all was well after the healing.

A run also fails if recovery takes too long. By default, a write must be
acknowledged within 3 s of the fault (of its healing, if the quorum was lost), and
all nodes must catch up within 5 s of the healing; -list shows the exceptions. If
the driver itself was delayed then, the machine was too busy and the run is invalid.

Exit codes: 0 all runs passed, 1 a run failed, or a percentile bound was
exceeded, 2 wrong usage, 3 a run was undecided, or more than a quarter were invalid,
4 a run could not be made here.

Flags:
`

// options are the flags.
type options struct {
	runs         int
	jobs         int
	timeLimit    time.Duration // 0 for no limit
	seed         uint64
	nodes        []int
	faults       []string
	mix          bool
	duration     time.Duration
	clients      int
	rate         int
	checkTimeout time.Duration
	treenode     string
	failpoints   string
	out          string
	keep         bool
	loopback     bool
	previous     string
	entryLevel   int // of previous
	repository   string
	list         bool
	output       string
	sum          []string // files
}

var errUsage = errors.New("see --help")

// parse parses the flags and prints flag errors to out.
func parse(args []string, out io.Writer) (options, error) {
	var o options
	var nodes, chosen string
	flags := flag.NewFlagSet("faults", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.Usage = func() {
		fmt.Fprint(out, usage)
		flags.PrintDefaults()
	}
	flags.IntVar(&o.runs, "runs", 10, "`number` of runs")
	flags.IntVar(&o.jobs, "jobs", 1, "`number` of concurrent runs; each takes about half a CPU")
	flags.DurationVar(&o.timeLimit, "for", 0, "start no run after this `time`; -runs then has no default")
	flags.Func("seed", "`seed` of the first run; later runs count up from it (default fresh: random)", func(s string) (err error) {
		if s == "fresh" {
			o.seed = 0
			return nil
		}
		o.seed, err = strconv.ParseUint(s, 10, 63)
		return err
	})
	summing := flags.Bool("sum", false, "run nothing; print the statistics of the given files, which hold the output of -o json")
	flags.StringVar(&nodes, "nodes", "3", "`number` of nodes: 3, 5, or 3,5 in turn")
	flags.StringVar(&chosen, "faults", "all", "`names` of faults, comma-separated, or all that can be injected here; a run takes one, in turn")
	flags.BoolVar(&o.mix, "mix", false, "each run injects all of the faults, in an order drawn from its seed")
	flags.DurationVar(&o.duration, "duration", 30*time.Second, "`time` that the clients work in each run")
	flags.IntVar(&o.clients, "clients", 14, "`number` of clients")
	flags.IntVar(&o.rate, "rate", 400, "`operations` a second, of all clients together; from 200 to 2000")
	flags.DurationVar(&o.checkTimeout, "check-timeout", time.Minute, "`time` limit for checking one history; a run that exceeds it is undecided")
	flags.StringVar(&o.treenode, "treenode", "", "the `program` (default: built from source)")
	flags.StringVar(&o.failpoints, "treenode-failpoints", "", "the same `program`, built with -tags failpoints (default: built if a fault needs it)")
	flags.StringVar(&o.out, "out", "../../dist/faults", "`directory` for logs and reports")
	flags.BoolVar(&o.keep, "keep", false, "also keep the files of runs that passed")
	flags.BoolVar(&o.loopback, "loopback", false, "use plain processes on loopback, even if network namespaces are available")
	flags.StringVar(&o.previous, "previous", "", "an earlier `version`, for faults that mix both: a program or a git ref; the last release if none is given")
	flags.StringVar(&o.repository, "repository", "../..", "the project's `directory`, to build the program")
	flags.BoolVar(&o.list, "list", false, "list the faults, and whether they can be injected here")
	flags.StringVar(&o.output, "o", "text", "output `format`: text, json (one object per run, then the statistics) or markdown (the table)")
	if err := flags.Parse(withRelease(args)); err != nil {
		return o, err
	}
	o.sum = flags.Args()
	if *summing && len(o.sum) == 0 {
		return o, fmt.Errorf("sum: no file is given: %w", errUsage)
	}
	if !*summing && len(o.sum) > 0 {
		return o, fmt.Errorf("unexpected argument %q: %w", flags.Arg(0), errUsage)
	}
	for n := range strings.SplitSeq(nodes, ",") {
		switch n {
		case "3":
			o.nodes = append(o.nodes, 3)
		case "5":
			o.nodes = append(o.nodes, 5)
		default:
			return o, fmt.Errorf("nodes: %q is neither 3 nor 5: %w", n, errUsage)
		}
	}
	named := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { named[f.Name] = true })
	if o.timeLimit > 0 && !named["runs"] {
		o.runs = maxRuns
	}
	if chosen != "all" {
		o.faults = strings.Split(chosen, ",")
	}
	for _, name := range o.faults {
		if !slices.ContainsFunc(faults(), func(f fault) bool { return f.name == name }) {
			return o, fmt.Errorf("faults: there is no fault %q: %w", name, errUsage)
		}
	}
	for _, n := range []struct {
		name            string
		value, from, to int64
	}{
		{"runs", int64(o.runs), 1, maxRuns},
		{"jobs", int64(o.jobs), 1, 64},
		{"for", int64(o.timeLimit.Seconds()), 0, 7 * 24 * 3600},
		{"duration", int64(o.duration.Seconds()), 5, 600},
		{"clients", int64(o.clients), 2, 100},
		{"rate", int64(o.rate), 2 * minRate, 2000}, // a valid run keeps minRate during its faults
		{"check-timeout", int64(o.checkTimeout.Seconds()), 1, 3600},
	} {
		if n.value < n.from || n.value > n.to {
			return o, fmt.Errorf("%s: %d is not from %d to %d: %w", n.name, n.value, n.from, n.to, errUsage)
		}
	}
	if !slices.Contains([]string{"text", "json", "markdown"}, o.output) {
		return o, fmt.Errorf("o: %q is none of text, json, markdown: %w", o.output, errUsage)
	}
	for o.seed == 0 {
		o.seed = rand.Uint64N(1 << 32) //nolint:gosec // short enough to type
	}
	return o, nil
}

// withRelease gives a bare -previous the last release as its value.
func withRelease(args []string) []string {
	i := slices.IndexFunc(args, func(a string) bool { return a == "-previous" || a == "--previous" })
	if i < 0 {
		return args
	}
	if i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") { // the flag has a value
		return args
	}
	return slices.Insert(slices.Clone(args), i+1, stage.LastRelease)
}

func main() { os.Exit(runMain(os.Args[1:], os.Stdout, os.Stderr)) }

func runMain(args []string, out, errs io.Writer) int {
	o, err := parse(args, errs)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		if errors.Is(err, errUsage) {
			fmt.Fprintln(errs, "faults:", err)
		}
		return exitUsage
	}
	if len(o.sum) > 0 {
		return sum(o, out, errs)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "treenode-faults-*")
	if err != nil {
		fmt.Fprintln(errs, "faults:", err)
		return exitUnable
	}
	defer os.RemoveAll(dir) //nolint:errcheck // in the temporary directory
	if err := o.buildMissing(ctx, dir, errs); err != nil {
		fmt.Fprintln(errs, "faults:", err)
		return exitUnable
	}
	if err := stage.Sweep(); err != nil {
		fmt.Fprintln(errs, "faults:", err)
		return exitUnable
	}
	a := detectAbilities(o)
	if o.list {
		a.list(out)
		return 0
	}
	chosen, code := selectFaults(o, a, errs)
	if len(chosen) == 0 {
		return code
	}
	if o.mix && needsBothBuilds(chosen) {
		fmt.Fprintln(errs, "faults: -mix cannot combine failpoint faults and version faults: list the faults to use")
		return exitUsage
	}
	c := &campaign{options: o, chosen: chosen, out: out, errs: errs, execute: execute}
	if f, ok := errs.(*os.File); ok && isTerminal(f) {
		runs := o.runs
		if runs == maxRuns {
			runs = 0
		}
		c.progress = newProgress(errs, runs)
	}
	return worseExitCode(c.run(ctx), code)
}
