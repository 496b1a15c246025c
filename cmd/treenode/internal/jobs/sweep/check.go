package sweep

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
)

// This file checks the scripts of a sweep's jobs.

// maxCheckedJobs is how many jobs of a sweep are checked, if each may run another script.
const maxCheckedJobs = 32

// Check returns the findings for the first jobs, and the sweep's own Warnings. If a script needs Slurm's array index, the
// results of ValuesOf provide it from then on.
func (s Sweep) Check(job jobscript.Job) jobscript.Report {
	if len(s) == 0 {
		return jobscript.Check(job)
	}
	job.TaskVariable = Variable(s[0].Name)
	job.HasIndex = len(s) == 1 && !slices.ContainsFunc(s[0].Values, func(value string) bool { return indexOf(value) == "" })
	all := jobscript.Report{Args: job.Args}
	commands := [][]string{job.Args}
	if job.Script == nil {
		all.Args = jobscript.Check(job).Args
		commands = s.commands(all.Args)
	}
	for _, args := range commands {
		job.Args = args
		report := jobscript.Check(job)
		if report.Refusal == nil && !slices.Equal(report.Args, args) {
			report.Refusal = fmt.Errorf("the #! line of the script in %q is not at the start of its file, so it has no effect; remove what is before it", args)
		}
		all.Add(report)
	}
	s[0].isIndex = all.NeedsIndex
	all.Warnings = append(all.Warnings, s.Warnings(all.Args, job.Script)...)
	return all
}

// indexOf returns a whole number without leading zeros, with which a shell would read it as octal. It returns "" for any
// other value.
func indexOf(value string) string {
	n, err := strconv.ParseUint(value, 10, 63)
	if err != nil {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

// commands returns the different commands of the first jobs.
func (s Sweep) commands(command []string) (commands [][]string) {
	for n := range min(s.Size(), maxCheckedJobs) {
		args, replacer := slices.Clone(command), Replacer(s.ValuesOf(n))
		for i, arg := range args {
			args[i] = replacer.Replace(arg)
		}
		if !slices.ContainsFunc(commands, func(other []string) bool { return slices.Equal(other, args) }) {
			commands = append(commands, args)
		}
	}
	return commands
}
