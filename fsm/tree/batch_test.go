package tree

import (
	"fmt"
	"testing"
)

// TestBatches applies random transactions, mostly claims and releases, both one at a time and in
// batches. Errors, effects and states must match, and a batch must not modify its starting state.
func TestBatches(t *testing.T) {
	for _, seed := range seeds(t) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			c, s := newGenerator(seed), New()
			shared := 0
			for at := now; at < now+800; {
				before, b := dump(s), s.Batch()
				base := s
				for n := c.IntN(12); n > 0; n-- {
					at++
					c.setState(s)
					txn := c.txn(s)
					if len(txn.Ops) > 0 && validatesBeforeWriting(txn.Ops[0]) || !c.rarely(3) {
						txn = Txn{Ops: []Op{c.op()}}
						for tries := 0; !validatesBeforeWriting(txn.Ops[0]) && tries < 40; tries++ {
							txn.Ops[0] = c.op()
						}
						shared++
					}
					next, effect, err := s.Apply(at, txn, nil)
					got, gotErr := b.Apply(at, txn, nil)
					if describe(err) != describe(gotErr) {
						t.Fatalf("seed %d: %+v gives %s in a batch, %s alone", seed, txn, describe(gotErr), describe(err))
					}
					equal(t, "effect", got, effect)
					if err == nil {
						s = next
					}
					if b.Revision() != s.Revision() {
						t.Fatalf("seed %d: revision %d in a batch, %d alone", seed, b.Revision(), s.Revision())
					}
				}
				together := b.State()
				if err := together.Check(); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				if dump(together) != dump(s) {
					t.Fatalf("seed %d: a batch gives\n%s\none after the other\n%s", seed, dump(together), dump(s))
				}
				if dump(base) != before {
					t.Fatalf("seed %d: the batch changed the state that it began with", seed)
				}
				s = together
			}
			if shared < 100 {
				t.Errorf("seed %d: %d transactions only shared their batch's copies", seed, shared)
			}
		})
	}
}

// lateRejection is a claim that fails after its first write, violating validatesBeforeWriting.
type lateRejection struct{ Claim }

func (o lateRejection) apply(d *draft) error {
	if err := d.step("something"); err != nil {
		return err
	}
	return reject(CodeInvalid, "too late")
}

// A rejection after a write to the shared draft cannot be rolled back, so Apply must panic and the
// caller halt.
func TestBatchPanicsOnLateRejection(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	if _, err := New().Batch().applyShared(now, lateRejection{}); err != nil {
		t.Error(err)
	}
}

// touchedBy applies one transaction and returns its write set.
func touchedBy(t *testing.T, s *State, op Op) (*State, *Touched) {
	t.Helper()
	b := s.Batch()
	if _, err := b.Apply(now, Txn{Ops: []Op{op}}, nil); err != nil {
		t.Fatal(err)
	}
	touched := b.Touched()
	return b.State(), touched
}

// A Touched must not keep replaced states in memory, but must resolve names as of its transaction.
func TestTouchedRetainsOnlyNameState(t *testing.T) {
	s := mustApply(t, sample(t), SetName{OfConsumer, testUUID(guest), "web"})
	nameOf := func(touched *Touched) string {
		for _, after := range touched.Consumers() {
			return after.Name()
		}
		t.Fatal("no consumer was touched")
		return ""
	}
	s, first := touchedBy(t, s, claimOp(guest, alloc("numa0", "VCPU", 1)))
	equal(t, "name", nameOf(first), "web")
	s, second := touchedBy(t, s, claimOp(guest, alloc("numa0", "VCPU", 2)))
	equal(t, "both claims keep the same state", second.cur == first.cur, true)
	equal(t, "consumers kept", first.cur.consumers.Len(), 0)
	equal(t, "claims kept", first.cur.claims.Len(), 0)
	equal(t, "holdings kept", first.cur.holdings.len(), 0)
	s, _ = touchedBy(t, s, Release{[]UUID{testUUID(guest)}})
	s, again := touchedBy(t, s, claimOp(guest, alloc("numa0", "VCPU", 1)))
	equal(t, "name of one that was made anew", nameOf(again), "")
	for range maxNameStateAge {
		s, again = touchedBy(t, s, claimOp(guest, alloc("numa0", "VCPU", 1)))
	}
	if again.cur == second.cur {
		t.Error("a state is kept for good")
	}
}
