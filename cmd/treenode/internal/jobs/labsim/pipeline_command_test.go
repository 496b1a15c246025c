package labsim

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file runs the commands of a pipeline, and checks their starts, their files and their records.

// A fate is how a command ends. It is also a key of counts.
type fate string

const (
	succeeds    fate = "commands succeeded"
	timesOut    fate = "commands reached their time limit"
	isDrained   fate = "commands were drained"
	isShutDown  fate = "commands met a shutdown"
	losesPower  fate = "commands met a power cut"
	fails       fate = "commands failed"
	lacksMemory fate = "commands ran out of memory"
	strays      fate = "commands were stopped for opening another job's GPU"
	isCanceled  fate = "commands were canceled"
	idles       fate = "commands were stopped for idleness"

	countPartWaited      = "parts waited for the machine with their files"
	countRetryWaited     = "retries waited for the machine with their files"
	countSuccessorWaited = "successors waited for the machine with their files"

	// workTime is how long a command runs before its fate. The user's commands are over by then.
	workTime = 5 * time.Second
)

var (
	// Only interruptions are followed by another part.
	interruptions = []fate{timesOut, isDrained, isShutDown, losesPower}
	setbacks      = []fate{fails, lacksMemory, strays, isCanceled}

	// ownResults has the results of the commands that package lifecycle does not stop.
	ownResults = map[fate]process.Result{
		succeeds:    {Cause: process.Exited},
		fails:       {Cause: process.Exited, Code: 1},
		isShutDown:  {Cause: process.Exited, Terminated: true},
		lacksMemory: {Cause: process.OutOfMemory, Code: 137},
		strays:      {Cause: process.Strayed, Code: 137},
	}
	// finalStates has the state of a job by the fate of its last command. A job that never starts has no fate.
	finalStates = map[fate]string{
		succeeds: wire.JobDone, timesOut: wire.JobTimeout, idles: wire.JobTimeout, losesPower: wire.JobLost,
		fails: wire.JobFailed, lacksMemory: wire.JobFailed, strays: wire.JobFailed, isShutDown: wire.JobFailed,
		isCanceled: wire.JobCanceled, isDrained: wire.JobCanceled, "": wire.JobCanceled,
	}
)

// taskJob is one attempt of a task.
type taskJob struct {
	task *pipelineTask
	id   string
	// version and checkpoint are the contents of the files that its next command must find. Without a checkpoint, the
	// command may find any.
	version, checkpoint string
	// part and fate are those of its latest command, and ended is when the writer of its checkpoint has ended.
	part  int
	fate  fate
	ended time.Time
}

func (j *taskJob) String() string { return j.task.name + " " + j.id }

func (j *taskJob) needsNextPart() bool {
	return slices.Contains(interruptions, j.fate) && j.part < pipelineParts
}

// isBlocked reports whether a predecessor has ended without success.
func (j *taskJob) isBlocked() bool {
	return slices.ContainsFunc(j.task.after, func(t *pipelineTask) bool {
		return !t.isSettled() && (t.job.isBlocked() || (t.job.fate != "" && !t.job.needsNextPart()))
	})
}

// checkEnd checks the record of a job that has ended.
func (p *pipeline) checkEnd(j *taskJob, record *wire.Job) {
	switch {
	case j.part == 0 && !j.isBlocked(), j.needsNextPart():
		p.fail(undisturbed, "%s is %s after %d parts (%s), want it to wait for its next start", j, record.State, j.part, record.Reason)
	case record.State != finalStates[j.fate]:
		p.fail(accurate, "%s is %s (%s) after the fate %q, want %s", j, record.State, record.Reason, j.fate, finalStates[j.fate])
	}
}

// taskCommand is the program that has got an offer of a job. It implements lifecycle.Processes.
type taskCommand struct {
	*program
	pipeline  *pipeline
	job       *taskJob
	workspace *projectcopy.Workspace
	dir       string
	hasRun    bool
}

func (p *pipeline) accept(ctx context.Context, m *machine, start *dispatch.Start) (*lifecycle.Declined, error) {
	j := p.job(start.ID)
	if j == nil {
		return nil, errBroken
	}
	workspace, err := start.Copy.Open(context.WithoutCancel(ctx))
	if err != nil || !strings.HasPrefix(start.Copy.Path(), m.localDir()) {
		p.fail(accurate, "%s cannot use %s on %s: %v", j, start.Copy.Path(), m, err)
		return nil, errBroken
	}
	job := &labJob{lab: p.lab, name: j.String(), user: p.home.user, machine: m, id: j.id}
	c := &taskCommand{program: job.newProgram(m), pipeline: p, job: j, workspace: workspace, dir: workspace.Translate(string(start.Dir))}
	return c.acceptPart(ctx, start, c, p.step, func() {
		// The retry of a job without predecessors is the only one that nothing else ties to this machine.
		mustReboot := j.fate == isShutDown || (len(j.task.after) == 0 && slices.Contains(setbacks, j.fate))
		if c.hasRun && p.running == nil && (mustReboot || p.IntN(3) == 0) {
			p.reboot(m)
		}
	})
}

// Run implements lifecycle.Processes.
func (c *taskCommand) Run(command process.Command, control process.Control) (process.Result, error) {
	var f fate
	c.unlessKilled(func() { f = c.begin(command.Env) })
	control.Started()
	sleep.For(c.ctx, workTime)
	c.unlessKilled(func() { c.meet(f) })
	result, endsItself := ownResults[f]
	if !endsItself {
		select {
		case stop := <-control.Stops:
			sleep.For(c.ctx, stop.Grace)
			result = stop.Result
		case <-c.ctx.Done():
		}
	}
	c.unlessKilled(func() {
		must(c.workspace.MarkEnd(c.job.id))
		c.end()
	})
	return result, nil
}

// begin checks the start of the command, writes its checkpoint, and returns its fate.
func (c *taskCommand) begin(env []string) fate {
	p, j, t := c.pipeline, c.job, c.job.task
	c.checkStart(env)
	c.checkFiles()
	c.hasRun, p.running = true, j
	j.part++
	j.fate = succeeds
	if len(t.fates) > 0 {
		j.fate, t.fates = t.fates[0], t.fates[1:]
	}
	c.logf("starts part %d in %s, with the fate %q", j.part, c.dir, j.fate)
	p.counts[string(j.fate)]++
	p.deadline = time.Now().Add(idleLimit + idleNotice + idleLag)
	must(c.workspace.LeaveMark(j.id))
	j.checkpoint = fmt.Sprint(j, " part ", j.part)
	must(os.WriteFile(filepath.Join(c.dir, t.name+".checkpoint"), []byte(j.checkpoint), 0o600))
	if j.fate == succeeds {
		must(os.WriteFile(filepath.Join(c.dir, t.name+".result"), []byte(j.id), 0o600))
	}
	return j.fate
}

func (c *taskCommand) checkStart(env []string) {
	p, j, t := c.pipeline, c.job, c.job.task
	part := variable(env, process.PartVariable)
	name := cmp.Or(variable(env, "TREENODE_EACH_TASK"), variable(env, "TASK"), t.stage)
	switch {
	case p.running != nil:
		p.fail(accurate, "%s starts while %s runs", j, p.running)
	case slices.ContainsFunc(t.after, func(t *pipelineTask) bool { return !t.isSettled() }):
		p.fail(accurate, "%s starts before its predecessors have succeeded", j)
	case j.part > 0 && !j.needsNextPart():
		p.fail(atMostOnce, "%s is continued after part %d, whose fate was %q", j, j.part, j.fate)
	case part != strconv.Itoa(j.part+1):
		p.fail(accurate, "%s starts part %s, want %d", j, part, j.part+1)
	case name != t.name:
		p.fail(accurate, "%s has the variables %q, want those of its first submission", j, env)
	case j.part > 0 && c.machine.unreachable.since(j.ended):
		p.counts[countPartWaited]++
	case j.checkpoint != "" && c.machine.unreachable.since(j.ended):
		p.counts[countRetryWaited]++
	case j.part == 0 && len(t.after) > 0 && c.machine.unreachable.since(t.after[0].job.ended):
		p.counts[countSuccessorWaited]++
	}
}

// checkFiles checks that the command has the submitted code, its own checkpoint, and the results of its predecessors.
func (c *taskCommand) checkFiles() {
	j := c.job
	files := map[string]string{"code": j.version}
	if j.checkpoint != "" {
		files[j.task.name+".checkpoint"] = j.checkpoint
	}
	for _, t := range filter(j.task.after, func(t *pipelineTask) bool { return !t.dismissed }) {
		files[t.name+".result"] = t.job.id
	}
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(c.dir, name)); string(got) != want {
			c.pipeline.fail(accurate, "%s finds %q in %s on %s, with the error %v; want %q", j, got, name, c.machine, err, want)
		}
	}
}

// meet brings about a fate that needs an event outside the command.
func (c *taskCommand) meet(f fate) {
	p := c.pipeline
	switch f {
	case losesPower:
		c.end()
		p.reboot(c.machine)
	case idles:
		p.spawn(func() { p.occupy(c.machine) })
	case isDrained, isCanceled:
		request := wire.CancelRequest{Jobs: []string{c.job.id}, Requeue: f == isDrained}
		p.do(p.admin, func(ctx context.Context, c *client.Client) error {
			_, err := c.CancelJobsWith(ctx, request)
			return err
		})
	default:
	}
}

func (c *taskCommand) end() {
	c.logf("ends part %d", c.job.part)
	c.job.ended = time.Now()
	c.pipeline.running, c.pipeline.deadline = nil, time.Now().Add(maxPartGap)
}
