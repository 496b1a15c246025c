package benchcmd

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/bench"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

// benchFlags are the flags of bench.
type benchFlags struct {
	bench.Options
	targets, skip []string
	compare       []string
	skipOnCompare []string
	token         string
	nodes         int
	dir           string
	profile       string
	output, save  string
	list          bool
	leaderOnly    bool
	nodeArgs      []string
	tls           *tls.Config // for the targets
}

// NewBench returns the "bench" command.
func NewBench() *cobra.Command {
	var o benchFlags
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure the speed of a cluster, or of any Placement service",
		Long: "Run workloads against services that implement the Placement API, check every\n" +
			"response, and report rates and latencies as medians over several runs, after a\n" +
			"warm-up. Without --target, the command starts a temporary cluster on this\n" +
			"machine. --compare measures a second service, and prints how many times better\n" +
			"the first is.\n\n" +
			"Everything that it creates has \"bench\" in its name, and is removed at the end.\n" +
			"Wrong responses count as errors, not as work. If there are any, the exit code\n" +
			"is 1.",
		Example: "  treenode bench                                  # a temporary cluster, all workloads\n" +
			"  treenode bench --list\n" +
			"  treenode bench --workload claims --clients 1,64 --duration 10s\n" +
			"  treenode bench --target http://10.0.0.1:8778,http://10.0.0.2:8778 -o json\n" +
			"  treenode bench --compare http://127.0.0.1:8000 --skip-on-compare 'claims@1000'\n" +
			"  treenode bench --row claims@64 --cpu-profile cpu.pprof\n" +
			"  treenode bench --workload scale --sizes 1000,10000,100000 -o json",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := cmdutil.OneOf(cmd, "output", benchFormats); err != nil {
				return err
			}
			var err error
			o.tls, err = remote.TLSConfig(cmd)
			if err != nil {
				return err
			}
			if err := o.check(); err != nil {
				return err
			}
			if o.list {
				return listWorkloads(cmd.OutOrStdout(), o)
			}
			return runBench(cmd, o)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&o.Workloads, "workload", nil, "workloads to run, comma-separated (default: all except those that --list "+
		"marks as optional)")
	f.StringSliceVar(&o.Only, "row", nil, "only rows of these names or patterns, such as claims@64 or claims@*")
	f.BoolVar(&o.list, "list", false, "list the workloads and their rows")
	f.StringSliceVar(&o.targets, "target", nil, "URLs of the service to measure, assigned to clients round-robin (default: a "+
		"temporary cluster)")
	remote.AddTLSFlags(cmd)
	f.StringSliceVar(&o.skip, "skip", nil, "rows to leave out, by name or pattern")
	f.StringSliceVar(&o.compare, "compare", nil, "URLs of a second service, measured after the first")
	f.StringSliceVar(&o.skipOnCompare, "skip-on-compare", nil, "rows to leave out for the second service, by name or pattern")
	f.StringVar(&o.token, "token", "admin", "value of the X-Auth-Token header")
	f.IntVar(&o.nodes, "nodes", 3, "number of nodes in the temporary cluster")
	f.StringVar(&o.dir, "dir", "", "parent directory for the temporary cluster's data (default: $TMPDIR)")
	f.StringArrayVar(&o.nodeArgs, "node-arg", nil, "extra \"serve\" argument for the temporary cluster's nodes; can be repeated")
	f.BoolVar(&o.leaderOnly, "leader-only", false, "send all requests to the temporary cluster's leader")
	f.StringVar(&o.profile, "cpu-profile", "", "write a CPU profile of the temporary cluster's leader during the first run; one "+
		"file per row")
	f.IntSliceVar(&o.Clients, "clients", []int{1, 10, 16, 64, 256, 1000}, "client counts for the claims workload")
	f.IntVar(&o.Hosts, "hosts", 1000, "number of hosts without children")
	f.IntVar(&o.Trees, "trees", 1000, "number of trees for the candidates-tree workload")
	f.IntSliceVar(&o.Sizes, "sizes", []int{1000, 10_000, 100_000}, "provider counts for the scale workload, and consumer counts "+
		"for the few workload")
	f.IntVar(&o.Runs, "runs", 3, "number of runs per row")
	f.DurationVar(&o.WarmUp, "warm-up", 500*time.Millisecond, "warm-up time before each row")
	f.DurationVar(&o.Duration, "duration", 2*time.Second, "duration of each run")
	f.DurationVar(&o.RequestTimeout, "request-timeout", 30*time.Second, "time limit for a request")
	f.DurationVar(&o.RowBudget, "row-budget", 90*time.Second, "time limit for a row; runs that do not fit are skipped")
	f.BoolVar(&o.Keep, "keep", false, "do not delete the objects that the benchmark creates")
	f.Uint64Var(&o.Seed, "seed", 1, "seed of the random choice of hosts")
	f.StringVarP(&o.output, "output", "o", benchFormats[0], strings.Join(benchFormats, ", "))
	f.StringVar(&o.save, "save", "", "also write the report to this file as JSON")
	cmdutil.CompleteFlag(cmd, "output", benchFormats...)
	return cmd
}

var benchFormats = []string{"table", "json", "markdown"}

// maxNodes limits --nodes.
const maxNodes = 9

func (o *benchFlags) check() error {
	if err := o.Check(); err != nil {
		return cmdutil.Usagef("%w", err)
	}
	for _, pattern := range append(o.skip, o.skipOnCompare...) {
		if err := bench.CheckPattern(pattern); err != nil {
			return cmdutil.Usagef("--skip: %w", err)
		}
	}
	if o.nodes < 1 || o.nodes > maxNodes {
		return cmdutil.Usagef("--nodes: %d must be from 1 to %d", o.nodes, maxNodes)
	}
	if len(o.targets) > 0 && (o.profile != "" || o.dir != "" || o.leaderOnly || len(o.nodeArgs) > 0) {
		return cmdutil.Usagef("--cpu-profile, --dir, --node-arg and --leader-only cannot be combined with --target")
	}
	for flag, urls := range map[string][]string{"target": o.targets, "compare": o.compare} {
		if len(urls) > 0 {
			t := bench.Target{URLs: urls, Token: o.token, TLS: o.tls}
			if err := t.Check(); err != nil {
				return cmdutil.Usagef("%s: %w", flag, err)
			}
		}
	}
	return nil
}

// Report is the output of "treenode bench".
type Report struct {
	Machine bench.Machine  `json:"machine"`
	Options bench.Options  `json:"options"`
	Results []bench.Result `json:"results"`
	// Ratios compare the first service with the second.
	Ratios []bench.Ratio `json:"ratios,omitempty"`
}

func runBench(cmd *cobra.Command, o benchFlags) error {
	ctx, stderr := cmd.Context(), cmd.ErrOrStderr()
	dir := o.dir
	if dir == "" {
		dir = os.TempDir()
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return cmdutil.Usagef("--dir: %w", err)
	}
	machine, err := bench.ReadMachine(dir, cmdutil.Version)
	if err != nil {
		return err
	}
	report := Report{Machine: machine, Options: o.Options}
	stopProgress := o.startProgress(stderr)
	defer stopProgress()
	runErr := o.measure(ctx, &report)
	stopProgress()
	if len(report.Results) == 2 {
		report.Ratios = bench.Compare(report.Results[0], report.Results[1])
	}
	if len(report.Results) > 0 { // print partial results after a failure too
		print := printBench
		switch o.output {
		case "markdown":
			print = printBenchMarkdown
		case "json":
			print = func(out io.Writer, r Report) error { return render.JSON(out, r) }
		}
		if err := errors.Join(print(cmd.OutOrStdout(), report), saveBench(o.save, report)); err != nil {
			return errors.Join(err, runErr)
		}
	}
	if runErr != nil {
		return runErr
	}
	n := 0
	for _, r := range report.Results {
		n += r.Errors()
	}
	if n > 0 {
		return fmt.Errorf("the benchmark had %d errors; see the errors column", n)
	}
	return nil
}

// saveBench writes the report to path as JSON, unless path is empty.
func saveBench(path string, r Report) error {
	if path == "" {
		return nil
	}
	var b bytes.Buffer
	if err := render.JSON(&b, r); err != nil {
		return err
	}
	return os.WriteFile(path, b.Bytes(), 0o600)
}

// startProgress shows the current activity and each finished row on a terminal.
func (o *benchFlags) startProgress(stderr io.Writer) (stopProgress func()) {
	var now atomic.Pointer[string]
	initialStatus := "starting"
	now.Store(&initialStatus)
	o.Progress = func(text string) { now.Store(&text) }
	if !render.IsTerminal(stderr) {
		return func() {}
	}
	o.Done = func(target string, r bench.Row) {
		fmt.Fprintf(stderr, "\r\x1b[K%s: %s\n", target, strings.Join(benchCells(r), "  "))
	}
	return render.ProgressFunc(stderr, func() string { return *now.Load() })
}

// measure benchmarks the targets in turn. A temporary cluster is stopped before the second target
// starts.
func (o *benchFlags) measure(ctx context.Context, report *Report) error {
	first := func() (bench.Result, error) {
		if len(o.targets) == 0 {
			return o.measureLocalCluster(ctx)
		}
		t := bench.Target{Name: strings.Join(o.targets, ","), URLs: o.targets, Token: o.token, TLS: o.tls, Skip: o.skip}
		t.Client = o.nativeClient(ctx, o.targets)
		if t.Client != nil {
			defer t.Client.Close()
		}
		return bench.Run(ctx, &t, o.Options)
	}
	result, err := first()
	if len(result.Rows) > 0 {
		report.Results = append(report.Results, result)
	}
	if err != nil || len(o.compare) == 0 {
		return err
	}
	t := bench.Target{Name: strings.Join(o.compare, ","), URLs: o.compare, Token: o.token, TLS: o.tls, Skip: append(o.skip, o.skipOnCompare...)}
	options := o.Options
	options.Measuring = nil
	result, err = bench.Run(ctx, &t, options)
	if len(result.Rows) > 0 {
		report.Results = append(report.Results, result)
	}
	return err
}
