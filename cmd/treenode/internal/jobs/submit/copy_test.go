package submit

import (
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

func TestMachinesOfPredecessorsAreComparedOnlyIfTheyMayDiffer(t *testing.T) {
	// Each word is the machine of a predecessor. "?" has not started, and ">" has predecessors of its own too.
	for predecessors, want := range map[string]string{"a a": "", "a b a": "a b", "a c": "a c", "?": "", "a ?": "a b", "a >": "", "> a b": "a b"} {
		var jobs []copiedJob
		for word := range strings.FieldsSeq(predecessors) {
			o := &waiter.Order{Machines: []dispatch.Machine{{Name: "a"}, {Name: "b"}, {Name: "c", Unfit: true}}}
			if word == ">" {
				o.ResultsFile = "file"
			}
			jobs = append(jobs, copiedJob{machine: strings.Trim(word, "?>"), order: o})
		}
		var got []string
		for _, m := range spreadMachines(jobs) {
			got = append(got, m.Name)
		}
		if !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got the machines %q, want %q", predecessors, got, want)
		}
	}
}

func TestProgramsOfAJobWithACopy(t *testing.T) {
	// A star marks a program that comes with the copy.
	for _, c := range []struct {
		hasPredecessors, isRetry bool
		want                     string
	}{
		{false, false, "./built /home/env/python /opt/tool tool"},
		{true, false, "./built* /home/env/python /opt/tool tool"},
		{false, true, "tool ./train* ./helper*"},
	} {
		b, o := NewBatch(Caller{}), new(waiter.Order)
		o.Job.Needs = order.Needs{Dir: []byte("/home/project"), Programs: []order.Program{
			{Name: []byte("./built")}, {Name: []byte("../env/python"), Path: []byte("/home/project/../env/python")}, {Name: []byte("/opt/tool")}, {Name: []byte("tool")},
		}}
		var previous order.Needs
		if c.hasPredecessors {
			o.ResultsFile = "file"
		}
		if c.isRetry {
			previous.Programs = []order.Program{{Name: []byte("tool")}, {Name: []byte("./train"), Copied: true}, {Name: []byte("./helper"), Copied: true}}
		} else {
			b.snapshots[""] = &projectcopy.Snapshot{Copy: &projectcopy.Copy{Project: o.Job.Needs.Dir}}
		}
		b.useCopy(o, previous)
		var got []string
		for _, p := range o.Job.Needs.Programs {
			got = append(got, string(p.Name)+map[bool]string{true: "*"}[p.Copied])
		}
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%+v: got the programs %q, want %q", c, got, c.want)
		}
	}
}

func TestContainerOfEveryJobIsChecked(t *testing.T) {
	for _, c := range []struct {
		flags               string
		requeue, maxRunning int
		fails, warns        bool
	}{
		{flags: "--rm"},
		{flags: "-i -t", fails: true},
		{flags: "-v /project:/code", fails: true},
		{flags: "--name a", requeue: 1, fails: true},
		{flags: "--name a", maxRunning: 1, warns: true},
		{flags: "--name a --rm", requeue: 1, warns: true},
		{flags: "--name a --rm", maxRunning: 1},
	} {
		b, docker := NewBatch(Caller{}), "docker run "+c.flags+" image"
		for _, command := range []string{"train", docker, docker} {
			o := new(waiter.Order)
			o.Job = order.Job{Args: dispatch.Convert[[]byte](strings.Fields(command)), Copy: &projectcopy.Copy{Project: []byte("/project")}}
			o.Request.Question.GPUs, o.Requeue, o.MaxRunning = &wire.GPUs{Count: 1}, c.requeue, c.maxRunning
			b.Orders = append(b.Orders, o)
		}
		if err := b.CheckContainers(); (err != nil) != c.fails || (len(b.notices) > 0) != c.warns {
			t.Errorf("%+v: got the error %v and the warnings %q, want an error: %t, and warnings: %t", c, err, b.notices, c.fails, c.warns)
		}
	}
}
