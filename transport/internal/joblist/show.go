package joblist

import (
	"cmp"
	"strconv"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/jobrule"
	"github.com/treenode/treenode/internal/treetime"
	"github.com/treenode/treenode/transport/wire"
)

// The exit codes of "treenode run" for these ends.
const (
	exitCanceled = 123
	exitTimeout  = 124
)

// signalHints explain the exit codes that a shell gives for common signals.
var signalHints = map[uint8]string{
	130: ", as after Ctrl-C",
	134: ", as after SIGABRT",
	137: ", as after SIGKILL; perhaps memory ran out",
	139: ", as after SIGSEGV",
	143: ", as after SIGTERM",
}

// Show returns a job without its log, and without what the queue says of it.
func (src *Source) Show(e *Entry) wire.Job {
	j := wire.Job{
		ID: e.ID.String(), Name: e.Name, User: e.Person(), Project: e.Project, State: e.State.String(), Reason: e.Reason,
		Machine: e.Machine, Host: e.Host, Command: e.Command, Wants: e.Wants, OutOfTouch: e.OutOfTouch,
		After: e.After, MaxRunning: int64(e.MaxRunning), Held: e.Deferral != jobrule.NotDeferred,
		SubmittedAt: treetime.UTC(e.Submitted), StartedAt: treetime.Optional(e.Started),
	}
	if !e.Consumer.IsZero() {
		j.Consumer = e.Consumer.String()
	}
	if e.RetriedAs != 0 {
		j.RetriedAs = e.RetriedAs.String()
	}
	j.Dismissed, j.CanceledByOwner = e.Dismissed, src.State.CanceledByOwner(e.Job)
	j.Part, j.MaxParts = e.Parts()
	src.showFields(e, &j)
	if use := e.GPUUse; use.Measured {
		j.GPUUse = &wire.JobGPUUse{MeanUtilization: int64(use.MeanPercent), PeakMemoryMiB: int64(use.PeakMiB)}
	}
	if e.State.Ended() {
		j.EndedAt = treetime.Optional(e.ended())
	}
	switch e.State {
	case tree.JobWaiting:
		j.Reason = unqueuedReason(e)
	case tree.JobRunning:
		by := src.State.CanceledBy(e.Consumer)
		j.Stopping = by != ""
		j.Reason = cmp.Or(src.State.IdleReason(e.Consumer), runningReason(e, by))
		if e.HasPartsLeft() {
			j.PartGone, j.Stopping = e.PartGone, j.Stopping && !e.Interrupted()
			j.Reason = cmp.Or(src.partReason(e), j.Reason)
		}
		if hold, _ := src.State.HoldOf(e.Consumer); hold.IdleStop != 0 && !j.Stopping {
			j.IdleStopAt = treetime.Optional(hold.IdleStop)
			j.Reason = "its GPUs are idle, and another job waits; to keep it: treenode claim extend " + j.ID
		}
	case tree.JobDone:
		j.ExitCode = new(int64(0))
	case tree.JobFailed:
		j.ExitCode = new(int64(e.ExitCode))
		j.Reason = cmp.Or(e.Reason, "exit code "+strconv.Itoa(int(e.ExitCode))+signalHints[e.ExitCode])
	case tree.JobTimeout:
		j.ExitCode = new(int64(exitTimeout))
		j.Reason = cmp.Or(e.Reason, "its time was over")
	case tree.JobCanceled:
		j.ExitCode = new(int64(exitCanceled))
	case tree.JobLost:
		j.Reason = "it is gone without an exit code, as after a power cut, or if it ended while it could not reach the cluster"
	}
	return j
}

func (src *Source) showFields(e *Entry, j *wire.Job) {
	for number, text := range e.Fields.All() {
		switch number {
		case tree.FieldGPUs:
			j.GPUs = text
		case tree.FieldPart, tree.FieldMaxParts:
		case tree.FieldRetryOf:
			j.RetryOf = text
		default:
			j.Fields = cmp.Or(j.Fields, &wire.JobFields{})
			(*j.Fields)[strconv.Itoa(int(number))] = text
		}
	}
	if j.GPUs == "" && !e.Consumer.IsZero() { // a job of "treenode run" has no record before its end
		j.GPUs = src.State.GPUNames(e.Consumer)
	}
}

// FinalState returns the state of a job. For a job that is stopping, it returns the state in which the job will end.
func (src *Source) FinalState(e *Entry) tree.JobState {
	switch {
	case e.State != tree.JobRunning || src.State.CanceledBy(e.Consumer) == "" || e.Interrupted():
		return e.State
	case src.State.IdleReason(e.Consumer) != "":
		return tree.JobTimeout
	}
	return tree.JobCanceled
}

func unqueuedReason(e *Entry) string {
	host := cmp.Or(e.Host, "its machine")
	switch {
	case e.Starting:
		return "it is starting"
	case e.Deferral == jobrule.ByAfter:
		return "after " + e.After
	case e.Deferral == jobrule.ByMaxRunning:
		return cappedReason(e)
	case e.Parked:
		return "it waits behind its user's earlier jobs on " + host
	case e.OutOfTouch:
		return "out of touch: its waiter on " + host + " is away, or the cluster rejects the job; see its log"
	}
	return ""
}

func runningReason(e *Entry, canceledBy string) string {
	switch {
	case canceledBy != "":
		return jobid.CanceledReason(canceledBy)
	case e.Reported:
		return "it runs without its claim, whose lease ran out"
	case e.Expired != nil:
		return "out of touch: its machine does not respond"
	}
	return ""
}

// hasClaim reports whether the UUID of a claim begins with a job's ID.
func hasClaim(s *tree.State, id tree.JobID) bool {
	first, _ := tree.ParseUUID(id.String() + "-0000-0000-0000-000000000000")
	for c := range s.Consumers(first) {
		return tree.JobOf(c.UUID()) == id
	}
	return false
}
