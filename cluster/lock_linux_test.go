package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
)

// BenchmarkFreeLock takes and releases a lock on a single node, beside other locks that each have a holder and a
// standby. cpu-ms/op is the process's CPU time, which includes the standbys' polls.
func BenchmarkFreeLock(b *testing.B) {
	for _, standbys := range []int{0, 300, 3000} {
		b.Run(fmt.Sprintf("standbys=%d", standbys), func(b *testing.B) {
			node := start(b, 1, nil)[0]
			locks := createLocks(node, 1+standbys)
			var callers sync.WaitGroup
			defer callers.Wait()
			ctx, cancel := context.WithCancel(b.Context())
			defer cancel()
			for _, lock := range locks[1:] {
				node.choose(lockQuestion(b, lock))
				callers.Go(func() { standBy(ctx, b, node, lock) })
			}
			await(b, "the standbys wait", func(context.Context) error {
				if got := node.Stats().Waiting; got != standbys {
					return fmt.Errorf("%d do", got)
				}
				return nil
			})
			before := cpuTime(b)
			for b.Loop() {
				q := lockQuestion(b, locks[0])
				node.chooseUntilServed(q)
				node.propose(command(b, tree.Release{Consumers: []tree.UUID{q.Choice.Consumers[0].Consumer}}))
			}
			b.ReportMetric((cpuTime(b)-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}

// standBy waits for a held lock until ctx ends.
func standBy(ctx context.Context, b *testing.B, node *testNode, lock tree.UUID) {
	turn := cluster.WaitOptions{For: time.Hour}
	for {
		r, waiting, err := node.ChooseOrWait(ctx, lockQuestion(b, lock), turn)
		if ctx.Err() != nil {
			return
		}
		if waiting == nil {
			b.Errorf("a standby got %+v and the error %v, want it to wait", r, err)
			return
		}
		turn.Ticket = waiting.Ticket
	}
}

func cpuTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
