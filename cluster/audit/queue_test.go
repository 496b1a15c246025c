package audit

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// A small command can keep many records in memory, so the queue counts its write set.
func TestQueueIsLimitedInBytes(t *testing.T) {
	var txn tree.Txn
	for i := range 2000 {
		txn.Ops = append(txn.Ops, tree.CreateProvider{UUID: tree.UUID{1, byte(i), byte(i >> 8)}, Name: fmt.Sprint("host-", i)})
	}
	batch := tree.New().Batch()
	if _, err := batch.Apply(1, txn, nil); err != nil {
		t.Fatal(err)
	}
	fitting := uint64(maxQueueBytes/batch.Touched().Retained() + 1) //nolint:gosec // positive
	synctest.Test(t, func(t *testing.T) {
		dir, resume := t.TempDir(), make(chan struct{})
		w := open(t, dir, func(o *Options) { o.Cluster = func() string { <-resume; return "c1" } })
		var added atomic.Uint64
		go func() {
			for index := uint64(1); index <= 2*fitting; index++ {
				e := testEntry(t, index, 1)
				e.Results[0].Touched = batch.Touched()
				if err := w.Add(e); err != nil {
					t.Error(err)
				}
				added.Add(1)
			}
		}()
		synctest.Wait()
		if got := added.Load(); got != fitting {
			t.Errorf("a blocked writer accepted %d entries, want %d", got, fitting)
		}
		close(resume)
		synctest.Wait()
		w.close()
		if r := mustVerify(t, dir); r.Last != 2*fitting || len(r.Gaps) > 0 {
			t.Errorf("got the entries up to %d and the gaps %v, want all up to %d", r.Last, r.Gaps, 2*fitting)
		}
	})
}

func TestSyncWaitsForASlowWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := open(t, t.TempDir(), func(o *Options) {
			o.Cluster = func() string { time.Sleep(testTimeout / 4); return "c1" }
		})
		w.add(1, 20, 1)
		if err := w.Sync(20); err != nil {
			t.Errorf("Sync returned %v, want success although the queue takes longer than Stall", err)
		}
	})
}

// Computing the lines of a large change is no stall, but a disk that hangs afterwards is
// noticed within Stall. That holds for a caller of Sync, and for one that finds the queue full.
func TestLongComputationIsNoStall(t *testing.T) {
	const computing = 7 * testTimeout / 2
	for _, entries := range []uint64{1, maxQueue + 2} {
		for _, hangs := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				disk := make(chan struct{})
				w := open(t, t.TempDir(), func(o *Options) {
					o.Failed = func(error) {}
					o.Cluster = func() string {
						if hangs {
							<-disk
						}
						return "c1"
					}
				})
				w.records = func(e *Entry) ([]Record, error) {
					if e.Index == 1 {
						time.Sleep(computing)
					}
					return e.Records()
				}
				start := time.Now()
				var err error
				for i := uint64(1); i <= entries && err == nil; i++ {
					err = w.Add(testEntry(t, i, 1))
				}
				err = cmp.Or(err, w.Sync(entries))
				wantErr, wantTime := error(nil), computing
				if hangs {
					wantErr, wantTime = errStalled, computing+testTimeout
				}
				if took := time.Since(start); !errors.Is(err, wantErr) || took != wantTime {
					t.Errorf("%d entries, hangs = %t: got %v after %v, want %v after %v", entries, hangs, err, took, wantErr, wantTime)
				}
				close(disk)
				_ = w.Close() // it repeats the error
			})
		}
	}
}

// What does not fit into the line of a large change follows in "more" lines. Encoding them needs no disk either.
func TestLongEncodingIsNoStall(t *testing.T) {
	const encoding = 7 * testTimeout / 2
	synctest.Test(t, func(t *testing.T) {
		w := open(t, t.TempDir(), func(o *Options) { o.Failed = func(error) {} })
		w.records = func(e *Entry) ([]Record, error) {
			records, err := e.Records()
			for i := range records { // a release with omitted changes always gets a "more" line
				records[i].Ops, records[i].MoreChanges = []string{tree.Release{}.Kind()}, 1
			}
			return records, err
		}
		w.encode = func(b []byte, prev lineHash, r *Record) ([]byte, lineHash, error) {
			if r.Kind == more {
				time.Sleep(encoding)
			}
			return appendLine(b, prev, r)
		}
		start := time.Now()
		err := errors.Join(w.Add(testEntry(t, 1, 1)), w.Sync(1), w.Close())
		if took := time.Since(start); err != nil || took != encoding {
			t.Errorf("got %v after %v, want no error after %v", err, took, encoding)
		}
	})
}
