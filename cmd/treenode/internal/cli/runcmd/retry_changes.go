package runcmd

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/submit"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/sweep"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the flags with which "treenode retry" changes jobs.

// changeFlags are the flags that change a job, with their usage texts.
var changeFlags = []struct{ name, usage string }{
	{"for", "stop the command after this long; 0 for no limit"},
	{"grace", "time between SIGTERM and SIGKILL when the job is stopped"},
	{"gpus", "`number` of GPUs, all of one model"},
	{"model", "only GPUs whose name has these whole `words`, such as a100"},
	{"gpu-memory", "only GPUs with at least this `size` of memory each, such as 40GiB"},
	{"cpus", "`number` of CPUs"},
	{"mem", "`amount` of memory, such as 64GiB or 64G"},
	{"below", "claim only in this provider's subtree, such as one machine or a rack"},
	{"exclude", "never start on these `machines`, separated by commas; they replace the earlier list"},
	{"max-running", "wait until fewer than this `number` of your jobs of its name are in the queue or running"},
}

// jobChanges are the changes that one run of "treenode retry" makes to all its jobs.
type jobChanges struct {
	set        *pflag.FlagSet
	claim      claimFlags
	grace      time.Duration
	maxRunning int
}

// addFlags adds changeFlags to a command. Environment variables do not set these flags, because the variables are defaults
// for new jobs.
func (c *jobChanges) addFlags(cmd *cobra.Command) {
	all := new(cobra.Command)
	c.claim.addNewClaim(all)
	addGraceFlag(all, &c.grace)
	all.Flags().StringSliceVar(&c.claim.exclude, "exclude", nil, "")
	all.Flags().IntVar(&c.maxRunning, "max-running", 0, "")
	c.set = cmd.Flags()
	for _, change := range changeFlags {
		flag := all.Flags().Lookup(change.name)
		flag.Usage = change.usage
		if flag.Value.Type() == "duration" {
			flag.DefValue = "" // the default is the value of each job
		}
		c.set.AddFlag(flag)
		cmdutil.IgnoreEnvironment(cmd, change.name)
	}
	cmdutil.AllowEmpty(c.set, "model", "gpu-memory", "cpus", "mem", "below", "exclude") // to remove the condition
}

// check makes the checks of the flags that need no cluster.
func (c *jobChanges) check() error {
	return cmp.Or(checkMaxRunning(c.set, c.maxRunning), checkFor(c.claim.maxDuration))
}

// resolve parses the amounts, and looks up the machines.
func (c *jobChanges) resolve(ctx context.Context, s *session.Session) (submit.Changes, error) {
	var amounts map[string]int64
	gpus := new(wire.GPUs)
	if len(c.claim.amounts()) > 0 || c.claim.query.AsksForGPUs() {
		request, err := c.claim.request()
		if err == nil {
			err = s.Terms.ResolveIn(ctx, &request)
		}
		if err != nil {
			return submit.Changes{}, err
		}
		amounts, gpus = request.Question.Groups[0].Resources, cmp.Or(request.Question.GPUs, gpus)
	}
	excluded, err := excludedMachines(ctx, s, c.claim.exclude)
	return submit.Changes{
		For:          ifGiven(c.set, "for", c.claim.maxDuration),
		Grace:        ifGiven(c.set, "grace", c.grace),
		MaxRunning:   ifGiven(c.set, "max-running", c.maxRunning),
		Below:        ifGiven(c.set, "below", c.claim.query.Below),
		Avoid:        ifGiven(c.set, "exclude", excluded),
		CPUs:         ifGiven(c.set, "cpus", amounts["VCPU"]),
		MemoryMiB:    ifGiven(c.set, "mem", amounts["MEMORY_MB"]),
		GPUs:         ifGiven(c.set, "gpus", gpus.Count),
		GPUMemoryMiB: ifGiven(c.set, "gpu-memory", gpus.MemoryMiB),
		Model:        ifGiven(c.set, "model", gpus.Model),
		Flags:        c.words(),
	}, err
}

// ifGiven returns a pointer to value, or nil if the flag is not given.
func ifGiven[T any](set *pflag.FlagSet, flag string, value T) *T {
	if !set.Changed(flag) {
		return nil
	}
	return &value
}

// words returns the given flags as a shell would read them, each after a space.
func (c *jobChanges) words() (text string) {
	for _, change := range changeFlags {
		flag := c.set.Lookup(change.name)
		if !flag.Changed {
			continue
		}
		values := []string{flag.Value.String()}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			text += " --" + flag.Name + " " + phrase.ShellQuote(value)
		}
	}
	return text
}

// checkFor validates --for. The flag's parser has already rejected negative values.
func checkFor(d time.Duration) error {
	if d > wire.ForSecondsMax*time.Second {
		return cmdutil.Usagef("--for: %s must be at most 10 years", render.Duration(d))
	}
	return nil
}

// checkMaxRunning validates the value of --max-running, if that is given.
func checkMaxRunning(flags *pflag.FlagSet, n int) error {
	if flags.Changed("max-running") && (n < 1 || n > sweep.MaxJobs) {
		return cmdutil.Usagef("--max-running: %d must be from 1 to %d", n, sweep.MaxJobs)
	}
	return nil
}
