package dispatch

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

func TestWaitingRetryMovesWhenItsCopyIsRemoved(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		ssh := strings.Replace(fakeSSH, `"$IDENTITY"`, `"${IDENTITY%\}*}"',"Copies":true}'`, 1)
		writeFile(t, l.home+"/bin/ssh", ssh, 0o700)
		f := l.newJob("project")
		f.Job.Copy, f.Archive = &projectcopy.Copy{Project: f.Job.Dir}, l.home+"/bin/train"
		f.Init(t.Context(), []Machine{{Name: "gpu-1", UUID: localUUID}, {Name: "gpu-2", UUID: remoteUUID}})
		var said []string
		f.FollowAttempt(order.Attempt{Job: "0123abcd", Machine: "gpu-2"}, func(text string) { said = append(said, text) })
		f.RequireResults(t.Context(), Results{})
		l.waiting = append(l.waiting, f)
		wantAvoided := func(want ...string) {
			t.Helper()
			err := l.pass(2 * attemptInterval)
			if got, _ := f.Avoided(); err != nil || !slices.Equal(got, want) {
				t.Fatalf("got the avoided machines %q and error %v, want %q", got, err, want)
			}
		}
		wantAvoided(localUUID)
		writeFile(t, l.home+"/bin/ssh", strings.Replace(ssh, "{}", `{"LacksMarks":"0123abcd"}`, 1), 0o700)
		wantAvoided()
		if len(said) != 1 || !strings.Contains(said[0], "copy has been removed") {
			t.Errorf("got the messages %q, want one about the removed copy", said)
		}
	})
}

func TestMachineIsAskedForTheMarksOfAllPredecessorsAndTheEarlierAttempt(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		for _, c := range []struct{ predecessors, attempt string }{{"a b", ""}, {"", "c"}, {"a", "c"}, {"a b", "c"}} {
			f := l.newJob("project")
			withCopy("aa", "")(f)
			f.Init(t.Context(), nil)
			if c.attempt != "" {
				f.FollowAttempt(order.Attempt{Job: c.attempt}, nil)
			}
			var results Results
			for id := range strings.FieldsSeq(c.predecessors) {
				results.Marks = append(results.Marks, projectcopy.Mark{Project: f.Job.Copy.Project, Job: id})
			}
			key := f.NeedsKey()
			f.RequireResults(t.Context(), results)
			var got []string
			for _, mark := range f.newRequest(new(Start)).Marks {
				got = append(got, mark.Job)
			}
			if want := strings.Fields(c.predecessors + " " + c.attempt); !slices.Equal(got, want) || f.NeedsKey() == key {
				t.Errorf("%+v: got the marks %q and a new key: %t, want %q and a new key", c, got, f.NeedsKey() != key, want)
			}
		}
	})
}

// setStates gives a job the machines a, b and so on. Each state is "ok", "unfit", "down" or "lacks", which refers to marks.
func (l *lab) setStates(f *Fleet, states string) {
	f.Hosts = NewHosts("")
	for i, state := range strings.Fields(states) {
		name := string(rune('a' + i))
		f.Init(l.t.Context(), []Machine{{Name: name, UUID: name, Unfit: state == "unfit"}})
		p := map[string]*problem{"down": {Text: "down"}, "lacks": reply{LacksMarks: "1"}.copyProblem()}[state]
		f.Hosts.host(name).record(f.keys(f.named(name)), time.Now(), p)
	}
}

// In each case, the earlier job has run on machine b.
func TestJobWaitsOnlyWhileAMachineMayHaveTheEarlierFiles(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		for states, givesUp := range map[string]bool{
			"lacks ok": false, "ok lacks": false, "lacks lacks ok": false, "lacks down": false, "unfit down": false,
			"lacks lacks": true, "lacks unfit": true, "lacks": true, "down lacks": true, "lacks lacks down": true,
		} {
			successor, retry, moved := l.newJob("project"), l.newJob("project"), 0
			successor.results = Results{Marks: make([]projectcopy.Mark, 1), Machines: []string{"removed", "b"}}
			l.setStates(successor, states)
			if _, err := successor.Avoided(); (err != nil) != givesUp {
				t.Errorf("%s: got %v for a successor, want an error: %t", states, err, givesUp)
			}
			retry.FollowAttempt(order.Attempt{Job: "1", Machine: "b"}, func(string) { moved++ })
			l.setStates(retry, states)
			retry.results = successor.results
			if err := retry.resultsError(); err != nil {
				t.Errorf("%s: got %v for a retry, want no error, because only its attempt's mark may be missing", states, err)
			}
			retry.results = Results{}
			retry.leaveLostAttempt()
			retry.leaveLostAttempt()
			if (moved == 1) != givesUp || (retry.attempt.Load() == nil) != givesUp {
				t.Errorf("%s: got %d messages and the attempt %v, want the retry to move: %t", states, moved, retry.attempt.Load(), givesUp)
			}
			synctest.Wait()
		}
	})
}

func TestPreferenceHoldsOnlyWhileItsMachineIsUsable(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		for _, c := range []struct{ states, preferred, avoided string }{
			{"ok ok ok", "b", "a c"}, {"ok down ok", "b", "b"}, {"ok unfit ok", "b", "b"}, {"ok ok", "removed", ""}, {"ok ok", "", ""},
		} {
			f := l.newJob("work")
			l.setStates(f, c.states)
			if first, second := f.Prefer("a"), f.Prefer(c.preferred); first || !second {
				t.Errorf("got %t and %t from Prefer, want an earlier preference only at the second call", first, second)
			}
			wantAvoided(t, f, c.states+", preferring "+c.preferred, strings.Fields(c.avoided)...)
		}
	})
}
