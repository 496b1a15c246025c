package fsm

import (
	"bytes"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// choose proposes a choice for a scheduling request, with its marker.
func (j *testLog) choose(id tree.UUID, q RequestFingerprint, ops ...tree.Op) Result {
	j.t.Helper()
	answer, next, err := j.m.View().LookUpRequest(id, q)
	if answer != nil || err != nil {
		j.t.Fatalf("%v, %v: there is an answer already", answer, err)
	}
	commands := [][]byte{encoded(j.t, next, tree.Txn{Ops: ops})}
	if next == id {
		commands = append(commands, q.Marker(id, commands[0]))
	}
	return j.apply(commands...)[0]
}

// A scheduling request has one result, regardless of rejected attempts, and its ID cannot be reused for
// another request.
func TestAsked(t *testing.T) {
	j := newTestLog(t, nil)
	j.seedState()
	q, other, id := RequestFingerprint{1}, RequestFingerprint{2}, j.id()
	much := tree.Claim{Consumers: []tree.ConsumerClaim{claim(200, "spare", "VCPU", 100), claim(201, "spare", "VCPU", 1)}}
	little := tree.Claim{Consumers: []tree.ConsumerClaim{claim(200, "spare", "VCPU", 1)}}

	for range 3 { // attempts that lose a race
		wantRejection(t, j.choose(id, q, much), tree.CodeCapacityExceeded)
	}
	// Two leaders may propose the next one.
	_, next, err := j.m.View().LookUpRequest(id, q)
	if err != nil {
		t.Fatal(err)
	}
	first := j.choose(id, q, little)
	if first.Refused != nil {
		t.Fatalf("the claim that fits was rejected: %v", first.Refused)
	}
	late := tree.Claim{Consumers: []tree.ConsumerClaim{claim(201, "spare", "VCPU", 1)}}
	wantRejection(t, j.apply(encoded(t, next, tree.Txn{Ops: []tree.Op{late}}))[0], tree.CodeRequestIDReused)

	check := func() {
		t.Helper()
		again, _, err := j.m.View().LookUpRequest(id, q)
		if err != nil || again == nil {
			t.Fatalf("got %+v, %v; want %+v", again, err, first)
		}
		equal(t, "replayed", again.Replayed, true)
		equal(t, "index", again.Index, first.Index)
		equal(t, "revision", again.Revision, first.Revision)
		if again, _, err = j.m.View().LookUpRequest(id, other); err != nil || again == nil {
			t.Fatalf("LookUpRequest() with another request under the same ID = %+v, %v; want a result", again, err)
		}
		wantRejection(t, *again, tree.CodeRequestIDReused)
		wantRejection(t, j.apply(encoded(t, id, tree.Txn{Ops: []tree.Op{little}}))[0], tree.CodeRequestIDReused)
	}
	check()
	restored := New(nil)
	if err := restored.Restore(bytes.NewReader(snapshot(t, j.m.View())), tree.RunInline); err != nil {
		t.Fatal(err)
	}
	j.m = restored
	check()

	// The ID of an ordinary claim, rejected or not, cannot be used for a scheduling request.
	for _, op := range []tree.Op{much, late} {
		used := j.id()
		j.apply(encoded(t, used, tree.Txn{Ops: []tree.Op{op}}))
		answer, _, err := j.m.View().LookUpRequest(used, q)
		if err != nil || answer == nil {
			t.Fatalf("LookUpRequest() with the ID of an ordinary claim = %+v, %v; want a result", answer, err)
		}
		wantRejection(t, *answer, tree.CodeRequestIDReused)
	}
}

// A claim without consumers under the next ID ends the attempts.
func TestAskedAfterAttemptsWereEnded(t *testing.T) {
	j := newTestLog(t, nil)
	j.seedState()
	q, id := RequestFingerprint{1}, j.id()
	much := tree.Claim{Consumers: []tree.ConsumerClaim{claim(200, "spare", "VCPU", 100), claim(201, "spare", "VCPU", 1)}}
	wantRejection(t, j.choose(id, q, much), tree.CodeCapacityExceeded)
	wantRejection(t, j.choose(id, q, tree.Claim{}), tree.CodeInvalid)
	result, _, err := j.m.View().LookUpRequest(id, q)
	if err != nil || result == nil {
		t.Fatalf("LookUpRequest() = %+v, %v; want a rejection", result, err)
	}
	wantRejection(t, *result, tree.CodeRequestIDReused)
}

// An evicted ID may have been executed, so it never gets a new attempt.
func TestAskedWithExpiredID(t *testing.T) {
	j := newTestLog(t, nil)
	j.seedState()
	q, id := RequestFingerprint{1}, j.id()
	if r := j.choose(id, q, tree.Claim{Consumers: []tree.ConsumerClaim{claim(200, "spare", "VCPU", 1)}}); r.Refused != nil {
		t.Fatalf("the claim that fits was rejected: %v", r.Refused)
	}
	v := *j.m.View()
	for _, of := range []*requestTable{&v.requests, &v.clusterRequests} {
		*of = of.edit()
		for oldest, ok := of.byID.Min(); ok; oldest, ok = of.byID.Min() {
			of.byID.Delete(of.writer, oldest.Key)
			of.floor = oldest.Key
		}
	}
	answer, _, err := v.LookUpRequest(id, q)
	if err != nil || answer == nil {
		t.Fatalf("LookUpRequest() with an expired ID = %+v, %v; want a result", answer, err)
	}
	wantRejection(t, *answer, tree.CodeRequestIDExpired)
}
