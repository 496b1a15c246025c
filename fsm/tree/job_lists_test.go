package tree

import (
	"fmt"
	"slices"
	"testing"
)

// claimOfJob returns the consumer with which a job runs in jobsInEveryState.
func claimOfJob(id JobID) UUID { return UUID{3: byte(id)} }

// jobsInEveryState returns a state with two jobs of ann in each state, and their IDs. Bob has the same jobs, under other IDs.
func jobsInEveryState(t *testing.T) (s *State, ofAnn, ofBob []JobID) {
	t.Helper()
	s = mustApply(t, sample(t).WithRules(RulesNewest), addUser("ann", "user", 1), setInventories("numa1", inv("VCPU", 64)))
	var ops []Op
	var ids []JobID
	for _, user := range []string{"ann", "ann", "bob"} {
		for _, state := range []string{"waiting", "running", "expired", "done", "in parts", "marked", "unrecorded", "unknown"} {
			spec := JobSpec{ID: JobID(len(ids) + 1), User: user}
			ids = append(ids, spec.ID)
			consumer := claimOfJob(spec.ID)
			claim := []Op{
				Claim{[]ConsumerClaim{{Consumer: consumer, User: user, Allocations: []AllocationOf{alloc("numa1", "VCPU", 1)}}}},
				SetHold{Consumer: consumer, Lease: 30}, SetDetails{Consumer: consumer, PID: 7},
			}
			start, inParts := StartJob{spec, consumer, "host"}, spec
			inParts.Fields = trainPart(1).Fields
			ops = append(ops, map[string][]Op{
				"waiting":    {SubmitJob{Job: spec}},
				"running":    append(claim, start),
				"expired":    append(claim, start, EndHolds{[]EndedHold{{consumer, s.Revision() + 1}}}),
				"done":       {EndJob{Job: spec, Consumer: consumer, State: JobDone}},
				"in parts":   append(claim, StartJob{inParts, consumer, "host"}),
				"marked":     append(claim, start, CancelJobs{By: "max", Jobs: []JobID{spec.ID}}),
				"unrecorded": claim,
			}[state]...)
		}
	}
	return mustApply(t, s, ops...), ids[:16], ids[16:]
}

// An operation does to each job of its list what it does to that job alone, and nothing to other jobs.
func TestOperationsOnListsOfJobs(t *testing.T) {
	start, ofAnn, ofBob := jobsInEveryState(t)
	status := func(s *State, id JobID) string {
		j, _ := s.Job(id)
		consumer := claimOfJob(id)
		stopping := slices.ContainsFunc(s.stopping, func(r StoppingJobs) bool { return slices.Contains(r.Jobs, StoppingJob{consumer, 30}) })
		return fmt.Sprintf("%s; holder %d, marked by %q, stopping: %t, dismissed: %t, interrupted: %t",
			outcomeOf(s, consumer), s.HolderOf(consumer), s.CanceledBy(consumer), stopping, j != nil && j.Dismissed, j != nil && j.Interrupted())
	}
	release := func(ids []JobID) Op {
		op := Release{[]UUID{testUUID(guest)}}
		for _, id := range ids {
			if start.known(claimOfJob(id)) {
				op.Consumers = append(op.Consumers, claimOfJob(id))
			}
		}
		return op
	}
	for name, opFor := range map[string]func([]JobID) Op{
		"release":      release,
		"cancellation": func(ids []JobID) Op { return CancelJobs{By: "root", Jobs: ids} },
		"interruption": func(ids []JobID) Op { return InterruptJobs{By: "root", Jobs: ids} },
		"cancellation of claims": func(ids []JobID) Op {
			op := CancelJobs{By: "root"}
			for _, id := range ids {
				op.Claims = append(op.Claims, CanceledClaim{Consumer: claimOfJob(id), Release: id > 8})
			}
			return op
		},
		"dismissal": func(ids []JobID) Op {
			var op DismissJobs
			for _, id := range ids {
				op.Unrecorded = append(op.Unrecorded, StartJob{Job: JobSpec{ID: id}, Consumer: claimOfJob(id)})
			}
			return op
		},
		"expiry": func(ids []JobID) Op {
			var op EndHolds
			for _, id := range ids {
				op.Holds = append(op.Holds, EndedHold{claimOfJob(id), start.Revision()})
			}
			return op
		},
	} {
		together := mustApply(t, start, opFor(ofAnn))
		for _, id := range ofAnn {
			equal(t, fmt.Sprintf("job %d after the %s of all", id, name), status(together, id), status(mustApply(t, start, opFor([]JobID{id})), id))
		}
		for _, id := range ofBob {
			equal(t, fmt.Sprintf("job %d after the %s of others", id, name), status(together, id), status(start, id))
		}
	}

	// The removal of a user cancels the jobs that wait, or that would wait again.
	drained := mustApply(t, start, InterruptJobs{By: "root", Jobs: []JobID{5, 21}})
	kept := mustApply(t, drained, CancelJobs{By: "somebody", Jobs: []JobID{1, 5, 9}})
	for releases, want := range map[bool]*State{false: kept, true: mustApply(t, kept, release(ofAnn))} {
		got := mustApply(t, drained, RemoveUser{"ann", releases})
		for _, id := range slices.Concat(ofAnn, ofBob) {
			equal(t, fmt.Sprintf("job %d after a removal with Release = %t", id, releases), status(got, id), status(want, id))
		}
	}
}

func TestEachJobHasItsOwnHolderAndStop(t *testing.T) {
	s, _, _ := jobsInEveryState(t)
	a, b, c := claimOfJob(2), claimOfJob(10), claimOfJob(18)
	stopping := func(s *State) (ids []JobID) {
		for r := range s.Stopping() {
			for _, j := range r.Jobs {
				ids = append(ids, JobOf(j.Consumer))
			}
		}
		return ids
	}
	conditions := []Precondition{{Kind: ConsumerGeneration, Consumer: a, Value: 1}, {Kind: ConsumerHolder, Consumer: b, Value: s.HolderOf(b)}}
	s, _ = applyChecked(t, s, Txn{Preconditions: conditions, Ops: []Op{Release{[]UUID{a, b}}}})
	s = mustApply(t, s, Release{[]UUID{c}})
	equal(t, "the jobs that others have released", stopping(s), []JobID{2, 18})
	equal(t, "after the second has ended", stopping(mustApply(t, s, EndJob{Job: JobSpec{ID: 18}, Consumer: c, State: JobCanceled})), []JobID{2})
	equal(t, "after the first has ended", stopping(mustApply(t, s, EndJob{Job: JobSpec{ID: 2}, Consumer: a, State: JobCanceled})), []JobID{18})
	equal(t, "after the leases of both", stopping(mustApply(t, s, EndHolds{[]EndedHold{{Consumer: a}, {Consumer: c}}})), []JobID{})
	equal(t, "after a stale expiry", stopping(mustApply(t, s, EndHolds{[]EndedHold{{a, 1}}})), []JobID{2, 18})

	conditions = []Precondition{{Kind: ConsumerAbsent, Consumer: testUUID(111)}, {Kind: ConsumerHolder, Consumer: testUUID(111), Value: 77}}
	s, _ = applyChecked(t, s, Txn{Preconditions: conditions, Ops: []Op{
		claimAs("", "", 110, 1), lease(110, 30), claimAs("", "", 111, 1), lease(111, 30), claimAs("", "", 112, 1), holdFor(112, 30),
	}})
	equal(t, "the holders of new claims", []uint64{s.HolderOf(testUUID(110)), s.HolderOf(testUUID(111)), s.HolderOf(testUUID(112))}, []uint64{s.Revision(), 77, 0})
}
