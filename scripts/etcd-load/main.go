package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Exit codes.
const (
	exitFailed  = 1
	exitUsage   = 2
	exitMissing = 3
)

// errMissing is wrapped if a binary to measure is not found.
var errMissing = errors.New("it is missing")

// errUsage is wrapped by errors about flags.
var errUsage = errors.New("see --help")

// errRequestsFailed reports that some requests failed.
var errRequestsFailed = errors.New("some requests failed, see the report")

// options are the flags.
type options struct {
	Writers    []int         `json:"writers"` // numbers of clients
	Readers    []int         `json:"readers"`
	Rounds     int           `json:"rounds"`
	Duration   time.Duration `json:"duration_nanos"`
	WarmUp     time.Duration `json:"warm_up_nanos"`
	LeaderOnly bool          `json:"leader_only"`
	Dir        string        `json:"dir"`
	Rate       int           `json:"rate,omitzero"` // of independent callers; 0 selects Writers and Readers
	RoundTrip  time.Duration `json:"round_trip_nanos,omitzero"`
	Flush      time.Duration `json:"flush_nanos,omitzero"`

	treenode, etcd, save, output string
}

// Limits of the options.
const (
	maxClients  = 10_000
	maxRounds   = 100
	maxDuration = 10 * time.Minute
	maxRate     = 10_000
	maxDelay    = 200 * time.Millisecond
)

// defaultRate applies if only -round-trip or -flush is given.
const defaultRate = 400

const usage = `Measures three etcd members and three treenode nodes in turn, on this machine,
and prints how many times better treenode is. Six minutes by default.

Usage: scripts/side-by-side-etcd [FLAG...]

Examples:
  scripts/side-by-side-etcd
  scripts/side-by-side-etcd -writers 1,64 -readers none -rounds 5 -duration 10s
  scripts/side-by-side-etcd -leader-only -o json
  scripts/side-by-side-etcd -round-trip 2ms -flush 2ms

With -round-trip, -flush or -rate, callers are independent: calls start at random
times, at the leader and at a follower, whether or not earlier ones have returned.

Exit codes: 0 measured, 1 it could not be or some requests failed, 2 wrong
usage, 3 etcd or treenode is missing.

Flags:
`

// parse parses the flags and prints flag errors to out.
func parse(args []string, out io.Writer) (options, error) {
	var o options
	var writers, readers string
	flags := flag.NewFlagSet("etcd-load", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.Usage = func() {
		fmt.Fprint(out, usage)
		flags.PrintDefaults()
	}
	flags.StringVar(&writers, "writers", "1,16,64,256,1000", "`numbers` of clients that write, or none")
	flags.StringVar(&readers, "readers", "1,16,64,256,1000", "`numbers` of clients that read, out of the default ones, or none")
	flags.IntVar(&o.Rounds, "rounds", 3, "`how often` each side is measured")
	flags.DurationVar(&o.Duration, "duration", 3*time.Second, "`time` of each row in a round")
	flags.DurationVar(&o.WarmUp, "warm-up", time.Second, "`time` before each row")
	flags.BoolVar(&o.LeaderOnly, "leader-only", false, "etcd's clients talk to the leader, too")
	flags.DurationVar(&o.RoundTrip, "round-trip", 0, "`time` added to a round trip between members")
	flags.DurationVar(&o.Flush, "flush", 0, "`time` added to each flush of a disk")
	flags.IntVar(&o.Rate, "rate", defaultRate, "`calls` a second of independent callers")
	flags.StringVar(&o.Dir, "dir", "", "`directory` below which both sides' data is for the time of the run (default: the temporary one)")
	flags.StringVar(&o.treenode, "treenode", "treenode", "treenode's `program`")
	flags.StringVar(&o.etcd, "etcd", "etcd", "etcd's `program`")
	flags.StringVar(&o.save, "save", "", "`file` for the report as JSON, besides what is printed")
	flags.StringVar(&o.output, "o", "table", "`form` of what is printed: table or json")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	var err error
	o.Writers, err = parseCounts(writers)
	if err != nil {
		return o, fmt.Errorf("writers: %w", err)
	}
	o.Readers, err = parseCounts(readers)
	if err != nil {
		return o, fmt.Errorf("readers: %w", err)
	}
	for _, n := range o.Readers {
		if !slices.Contains([]int{1, 16, 64, 256, 1000}, n) {
			return o, fmt.Errorf("readers: %d is not 1, 16, 64, 256 or 1000, for which \"treenode bench\" has rows: %w", n, errUsage)
		}
	}
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	independent := given["round-trip"] || given["flush"] || given["rate"]
	switch {
	case independent && (given["writers"] || given["readers"] || o.LeaderOnly):
		return o, fmt.Errorf("writers, readers, leader-only: these do not apply to independent callers: %w", errUsage)
	case o.Rate < 1 || o.Rate > maxRate:
		return o, fmt.Errorf("rate: %d is not from 1 to %d: %w", o.Rate, maxRate, errUsage)
	case min(o.RoundTrip, o.Flush) < 0 || max(o.RoundTrip, o.Flush) > maxDelay:
		return o, fmt.Errorf("round-trip, flush: each must be from 0 to %v: %w", maxDelay, errUsage)
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q: %w", flags.Arg(0), errUsage)
	case len(o.Writers)+len(o.Readers) == 0:
		return o, fmt.Errorf("writers, readers: there are neither: %w", errUsage)
	case o.Rounds < 1 || o.Rounds > maxRounds:
		return o, fmt.Errorf("rounds: %d is not from 1 to %d: %w", o.Rounds, maxRounds, errUsage)
	case o.Duration < time.Millisecond || o.Duration > maxDuration:
		return o, fmt.Errorf("duration: %v is not from 1ms to %v: %w", o.Duration, maxDuration, errUsage)
	case o.WarmUp < time.Millisecond || o.WarmUp > maxDuration:
		return o, fmt.Errorf("warm-up: %v is not from 1ms to %v: %w", o.WarmUp, maxDuration, errUsage)
	case o.output != "table" && o.output != "json":
		return o, fmt.Errorf("o: %q is neither table nor json: %w", o.output, errUsage)
	}
	if independent {
		o.Writers, o.Readers = nil, nil
	} else {
		o.Rate = 0
	}
	return o, nil
}

// parseCounts parses a list of client counts.
func parseCounts(text string) ([]int, error) {
	if text == "none" {
		return nil, nil
	}
	var all []int
	for part := range strings.SplitSeq(text, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(part))
		if err != nil || n < 1 || n > maxClients || slices.Contains(all, n) {
			return nil, fmt.Errorf("%q is not a number from 1 to %d that isn't there already: %w", part, maxClients, errUsage)
		}
		all = append(all, n)
	}
	return all, nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	switch {
	case err == nil || errors.Is(err, flag.ErrHelp):
		return
	case errors.Is(err, errUsage):
		fmt.Fprintln(os.Stderr, "side-by-side-etcd:", err)
		os.Exit(exitUsage)
	case errors.Is(err, errMissing):
		fmt.Fprintln(os.Stderr, "side-by-side-etcd:", err)
		os.Exit(exitMissing)
	default:
		fmt.Fprintln(os.Stderr, "side-by-side-etcd:", err)
		os.Exit(exitFailed)
	}
}

func run(ctx context.Context, args []string, out, log io.Writer) (err error) {
	o, err := parse(args, log)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return err
	case err != nil && !errors.Is(err, errUsage): // the flag package has already printed it
		return fmt.Errorf("%w: %w", err, errUsage)
	case err != nil:
		return err
	}
	if _, err := exec.LookPath(o.etcd); err != nil {
		return fmt.Errorf("%s: %w: scripts/side-by-side-etcd builds it", o.etcd, errMissing)
	}
	if _, err := exec.LookPath(o.treenode); err != nil {
		return fmt.Errorf("%s: %w: scripts/side-by-side-etcd builds it", o.treenode, errMissing)
	}
	dir, err := os.MkdirTemp(o.Dir, "side-by-side-etcd-")
	if err != nil {
		return fmt.Errorf("dir: %w", err)
	}
	o.Dir = dir
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if info, statErr := os.Stderr.Stat(); statErr != nil || info.Mode()&os.ModeCharDevice == 0 {
		log = io.Discard
	}
	measure := measureInLoops
	if o.Rate > 0 {
		measure = measureIndependent
	}
	var rounds []round
	for n := range o.Rounds {
		fmt.Fprintf(log, "round %d of %d\n", n+1, o.Rounds)
		result, err := measure(ctx, o)
		if err != nil {
			return err
		}
		rounds = append(rounds, result)
	}
	return printReport(newReport(o, rounds), o, out)
}

// measureInLoops measures one round of both sides, with clients that wait for their last call.
func measureInLoops(ctx context.Context, o options) (r round, err error) {
	r.etcd, r.version, err = measureEtcd(ctx, o)
	if err != nil {
		return r, fmt.Errorf("etcd: %w", err)
	}
	r.treenode, err = measureTreenode(ctx, o)
	if err != nil {
		return r, fmt.Errorf("treenode: %w", err)
	}
	return r, nil
}

// printReport prints the report, and saves it if -save is set.
func printReport(r report, o options, out io.Writer) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	b = append(b, '\n')
	if o.save != "" {
		if err := os.WriteFile(o.save, b, 0o644); err != nil { //nolint:gosec // a report for everybody
			return fmt.Errorf("save: %w", err)
		}
	}
	switch {
	case o.output == "json":
		_, err = out.Write(b)
	case o.Rate > 0:
		err = r.latencyTable(out)
	default:
		err = r.table(out)
	}
	if err == nil && r.failed() {
		err = errRequestsFailed
	}
	return err
}
