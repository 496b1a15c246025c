package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// workload holds the flag values.
type workload struct {
	binary    string
	dir       string
	nodes     int
	duration  time.Duration
	kills     int
	providers int
	watchers  int
	etcd      string
	// words are the arguments after "growth", which select its rows.
	words []string
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "measure:", err)
		os.Exit(1)
	}
}

func run() error {
	if len(os.Args) > 1 && os.Args[1] == watcherProcessArg {
		return runWatchers(os.Args[2:])
	}
	var w workload
	flag.IntVar(&w.nodes, "nodes", 3, "number of nodes")
	flag.DurationVar(&w.duration, "duration", 5*time.Second, "how long large and watchers write at a time")
	flag.IntVar(&w.kills, "kills", 50, "how many times failover kills or pauses each leader")
	flag.IntVar(&w.providers, "providers", 0, "how many providers large has (default 100000), or growth and evacuation at their tenfold size (default 10000)")
	flag.IntVar(&w.watchers, "watchers", 1000, "how many watch at once, over all nodes")
	flag.StringVar(&w.binary, "program", "", "a treenode to measure (default: that of this tree)")
	flag.StringVar(&w.etcd, "etcd", "etcd", "the etcd that failover and watchers compare with, or none")
	flag.Parse()
	steps := map[string]func(context.Context, workload) error{
		"failover": measureFailover, "large": measureLarge, "watchers": measureWatchers, "distance": measureDistance,
		"growth": measureGrowth, "evacuation": measureEvacuation,
	}
	names := flag.Args()
	if len(names) == 0 {
		names = []string{"failover"}
	}
	if i := slices.Index(names, "growth"); i >= 0 {
		names, w.words = names[:i+1], names[i+1:]
	}
	for _, name := range names {
		if steps[name] == nil {
			return fmt.Errorf("no workload %q: distance, evacuation, failover, growth, large or watchers", name)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	dir, err := os.MkdirTemp("", "treenode-measure-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	w.dir = dir
	w.binary, err = stage.Program(ctx, w.binary, dir)
	if err != nil {
		return err
	}
	fmt.Printf("machine: %d cores, %s, %s\n", runtime.NumCPU(), cpuModel(), runtime.Version())
	for _, name := range names {
		if err := steps[name](ctx, w); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// printHeader starts a Markdown table for docs/reference/figures.md; printRow adds to it.
func printHeader(names ...any) {
	printRow(names...)
	fmt.Println("|---" + strings.Repeat("|---:", len(names)-1) + "|")
}

func printRow(cells ...any) {
	line := "|"
	for _, c := range cells {
		line += fmt.Sprintf(" %v |", c)
	}
	fmt.Println(line)
}

func cpuModel() string {
	b, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return "unknown processor"
	}
	for line := range strings.Lines(string(b)) {
		if name, ok := strings.CutPrefix(line, "model name"); ok {
			return strings.TrimSpace(strings.TrimLeft(name, "\t :"))
		}
	}
	return runtime.GOARCH
}

// start starts a cluster with one spare node. Its data is removed with the command's temporary
// directory.
func (w workload) start(ctx context.Context) (*stage.Cluster, error) {
	dir, err := os.MkdirTemp(w.dir, "")
	if err != nil {
		return nil, err
	}
	return stage.StartCluster(ctx, stage.Config{Program: w.binary, Dir: dir, Nodes: w.nodes, Spare: 1, Loopback: true})
}

// residentKB returns a process's resident memory.
func residentKB(pid int) int64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	for line := range bytes.Lines(b) {
		var kb int64
		if n, _ := fmt.Sscanf(string(line), "VmRSS: %d kB", &kb); n == 1 {
			return kb
		}
	}
	return 0
}
