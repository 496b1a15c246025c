package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/slowtest"
)

const hour = 60 * minute

// tombstoneRules returns a log that starts by switching to tree.RulesTombstones.
func tombstoneRules(t testing.TB) *testLog {
	t.Helper()
	j := newTestLog(t, nil)
	j.level(LevelRules)
	return j
}

// trait is a command that creates a trait under an id.
func (j *testLog) trait(id tree.UUID, n int) []byte {
	j.t.Helper()
	return encoded(j.t, id, txn(tree.CreateTrait{Trait: fmt.Sprintf("CUSTOM_%d", n)}))
}

// Callers keep exactly-once semantics however far log time is from their clocks, and one wrong clock
// does not block other callers.
func TestSkewedCallerClocks(t *testing.T) {
	slowtest.Skip(t)
	for name, off := range map[string]tree.Time{
		"log time is right": 0, "log time is 8 hours ahead": -8 * hour, "log time is 2 days behind": 48 * hour,
	} {
		t.Run(name, func(t *testing.T) {
			r := random(t)
			j := tombstoneRules(t)
			type sent struct {
				command []byte
				first   Result
				at      tree.Time
			}
			var all []sent
			for n := range 3000 {
				j.at += tree.Time(r.Int63n(int64(10 * second)))
				wrong := tree.Time(0)
				if n%10 == 0 {
					wrong = pick(r, 3*hour, 30*hour, 72*hour) // ahead of the others
				}
				command := j.trait(requestID(j.at+off+wrong-tree.Time(r.Int63n(int64(5*second))), n), n)
				first := j.apply(command)[0]
				if first.Refused != nil || first.Replayed {
					t.Fatalf("command %d: %+v (%v)", n, first, first.Refused)
				}
				all = append(all, sent{command, first, j.at})
				if n%100 == 50 {
					next := New(nil)
					if err := next.Restore(bytes.NewReader(snapshot(t, j.m.View())), tree.RunInline); err != nil {
						t.Fatal(err)
					}
					wantSameView(t, j.m.View(), next.View())
					j.m = next
				}
				old := all[r.Intn(len(all))]
				again := j.apply(old.command)[0]
				want := old.first
				want.Replayed = true
				switch {
				case again.Refused != nil && again.Refused.Code == tree.CodeRequestIDExpired && j.at-old.at > hour:
				case !reflect.DeepEqual(again, want):
					t.Fatalf("again after %d s: %+v (%v), want %+v", (j.at-old.at)/second, again, again.Refused, want)
				}
			}
			// An ID ahead of log time is retained until log time passes it.
			v := j.m.View()
			if forgot := v.requests.byID.Len() < len(all); forgot != (off <= 0) || forgot == v.requests.floor.IsZero() {
				t.Errorf("of %d answers %d are remembered, floor %s", len(all), v.requests.byID.Len(), v.requests.floor)
			}
		})
	}
}

// Cluster-time IDs have the window that all IDs had under tree.RulesFirst.
func TestWindowOfClusterTime(t *testing.T) {
	for _, c := range []struct {
		made tree.Time // before the entry
		want tree.Code
	}{
		{0, 0}, {-hour, 0}, {-hour - 1000, tree.CodeRequestIDExpired},
		{5 * minute, 0}, {5*minute + 1000, tree.CodeRequestIDInFuture},
	} {
		j := tombstoneRules(t)
		r := j.apply(j.trait(clusterID(j.at+second+c.made, 1), 1))[0]
		if c.want == 0 {
			if r.Refused != nil {
				t.Errorf("%d s: %v", c.made/second, r.Refused)
			}
			continue
		}
		wantRejection(t, r, c.want)
	}
}

func TestWindowOfCallers(t *testing.T) {
	const week = 7 * 24 * hour
	for _, c := range []struct {
		made tree.Time
		want tree.Code
	}{
		{-start - second, 0}, {week, 0}, {week + 1000, tree.CodeRequestIDInFuture},
	} {
		j := tombstoneRules(t)
		r := j.apply(j.trait(requestID(j.at+second+c.made, 1), 1))[0]
		if c.want == 0 {
			if r.Refused != nil {
				t.Errorf("%d s: %v", c.made/second, r.Refused)
			}
			continue
		}
		wantRejection(t, r, c.want)
	}
	j := tombstoneRules(t)
	for _, version := range []byte{0, 1, 4, 6, 9} {
		id := j.id()
		id[6] = version << 4
		wantRejection(t, j.apply(j.trait(id, 1))[0], tree.CodeInvalid)
	}
}

// Version 7 and version 8 IDs never evict each other.
func TestIDVersionsEvictIndependently(t *testing.T) {
	j := tombstoneRules(t)
	command := j.trait(clusterID(j.at, 1), 1)
	first := j.apply(command)[0]
	v := *j.m.View()
	v.requests = v.requests.edit()
	fillRequests(&v.requests, maxStoredResults+10, 0)
	if v.requests.floor.IsZero() {
		t.Fatal("nothing was forgotten")
	}
	j.m.view.Store(&v)
	j.wantReplay(command, first)
}

// Results stored under tree.RulesFirst are still replayed after the switch.
func TestResultsSurviveRulesSwitch(t *testing.T) {
	j := newTestLog(t, nil)
	command := j.trait(j.id(), 1)
	first := j.apply(command)[0]
	j.level(LevelRules)
	j.wantReplay(command, first)
	j.at += 61 * minute
	j.mustApply(tree.CreateTrait{Trait: "CUSTOM_B"})
	wantRejection(t, j.apply(command)[0], tree.CodeRequestIDExpired)
}

// A long result is stored truncated, and its replay reports that in Omitted.
func TestLongResultsAreTruncated(t *testing.T) {
	j := tombstoneRules(t)
	long := tree.Txn{Ops: []tree.Op{tree.CreateTrait{Trait: "CUSTOM_A"}}}
	for i := range 10_000 {
		long.Preconditions = append(long.Preconditions, tree.Precondition{Kind: tree.ConsumerGeneration, Consumer: uuid(i + 1), Value: 7})
	}
	var many tree.Populate
	for i := range 1000 {
		many.Providers = append(many.Providers, tree.PopulateProvider{NewUUID: uuid(i + 1), Name: fmt.Sprintf("p%d", i)})
	}
	for name, c := range map[string]struct {
		txn     tree.Txn
		omitted int
	}{
		"conflicts": {long, 10_000 - maxStoredConflicts},
		"effect":    {txn(many), 2 * (1000 - maxStoredGenerations)},
		"text":      {txn(tree.RemoveProvider{Provider: tree.ByName(strings.Repeat("é", 5000))}), 0},
	} {
		t.Run(name, func(t *testing.T) {
			command := encoded(t, j.id(), c.txn)
			before := j.m.View().requests.bytes
			first := j.apply(command)[0]
			if grown := j.m.View().requests.bytes - before; grown > 3*maxOutcomeBytes {
				t.Errorf("the answer takes %d bytes", grown)
			}
			again := j.apply(command)[0]
			equal(t, "omitted from the first result", first.Omitted, 0)
			equal(t, "replayed", again.Replayed, true)
			equal(t, "omitted from the replay", again.Omitted, c.omitted)
			equal(t, "index of the replay", again.Index, first.Index)
			equal(t, "replay is rejected", again.Refused != nil, first.Refused != nil)
			if again.Refused != nil && (again.Refused.Code != first.Refused.Code || !strings.HasPrefix(first.Refused.Message, strings.TrimSuffix(again.Refused.Message, "…"))) {
				t.Errorf("the replay says %v", again.Refused)
			}
			back, err := DecodeResult(again.Encode())
			if err != nil || !reflect.DeepEqual(back, again) {
				t.Errorf("passed on it is %+v, %v", back, err)
			}
			v, err := ReadSnapshot(bytes.NewReader(snapshot(t, j.m.View())), tree.RunInline)
			if err != nil {
				t.Fatal(err)
			}
			wantSameView(t, j.m.View(), v)
		})
	}
}

func (j *testLog) giveUp(clusterID string) {
	j.t.Helper()
	j.index++
	if _, err := j.m.Apply(j.index, EncodeGiveUp(j.at, clusterID)); err != nil {
		j.t.Fatal(err)
	}
}

// An empty cluster retires and rejects all writes. A cluster with data does not retire.
func TestGiveUp(t *testing.T) {
	j := tombstoneRules(t)
	refused := j.trait(j.id(), 1)
	j.giveUp("other")
	if j.m.View().GivenUpFor() != "other" {
		t.Fatalf("given up for %q", j.m.View().GivenUpFor())
	}
	r := j.apply(refused)[0]
	wantRejection(t, r, tree.CodeGivenUp)
	if !strings.Contains(r.Refused.Message, "for cluster other") {
		t.Errorf("got rejection %v, want one that names the cluster other", r.Refused)
	}
	v, err := ReadSnapshot(bytes.NewReader(snapshot(t, j.m.View())), tree.RunInline)
	if err != nil {
		t.Fatal(err)
	}
	wantSameView(t, j.m.View(), v)
	if again, err := v.Raised(Raise{Index: 10}); err != nil || again.GivenUpFor() != "" {
		t.Errorf("a new cluster that begins with the state is given up for %q, %v", again.GivenUpFor(), err)
	}
	j.giveUp("a third")
	if j.m.View().GivenUpFor() != "other" {
		t.Error("it was given up twice")
	}

	for name, j := range map[string]*testLog{"with data": tombstoneRules(t), "by the first rules": newTestLog(t, nil)} {
		if name == "with data" {
			j.mustApply(tree.CreateTrait{Trait: "CUSTOM_A"})
		}
		j.giveUp("other")
		if j.m.View().GivenUpFor() != "" {
			t.Errorf("%s it gives itself up", name)
		}
		j.mustApply(tree.CreateTrait{Trait: "CUSTOM_B"})
	}
}
