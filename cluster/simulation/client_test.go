package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
)

// between returns a random duration in [low, high).
func between(random *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(random.Int64N(int64(high-low)))
}

// randomNode returns a random node and its ID. The node is nil if it is down.
func (h *history) randomNode(random *rand.Rand) (*cluster.Node, string) {
	s := h.nodes[random.IntN(len(h.nodes))]
	return s.node.Load(), s.config.NodeID
}

// randomTimeout returns a client's request timeout. It is usually short, so that the client tries
// another node while the first still has an outdated view.
func (h *history) randomTimeout(random *rand.Rand) time.Duration {
	if random.IntN(4) == 0 {
		return between(random, time.Second, 4*time.Second)
	}
	return between(random, 20*time.Millisecond, 400*time.Millisecond)
}

var errDown = errors.New("the node is down")

// client proposes and reads until the faults end. Unknown outcomes are resolved afterwards, by end.
func (h *history) client(number int, first *cluster.View) {
	random := h.random(100 + uint64(number)) //nolint:gosec // small
	session := first.Index
	for n := int64(1); !h.healing.Load(); n++ {
		if number < writers && random.IntN(2) == 0 {
			w := &write{client: number, register: random.IntN(registers), value: firstTotal + n*clients + int64(number)}
			w.command = writeOf(requestID(random), w.register, w.value)
			if h.trims != nil && random.IntN(2) == 0 {
				w.command.Txn.Ops = slices.Repeat(w.command.Txn.Ops, largeWriteOps/2)
			}
			w.ids = 1 + random.IntN(maxClientIDs)
			w.command.Txn.Ops = append(w.command.Txn.Ops, claimIDs(w))
			w.startTick = h.record.now()
			h.record.addWrite(w)
			if h.proposeWithRetries(random, w) {
				session = max(session, w.index)
			}
		} else if view := h.randomRead(random, number, session); view != nil {
			session = max(session, view.Index)
		}
		time.Sleep(between(random, time.Millisecond, 80*time.Millisecond))
	}
}

// proposeWithRetries retries a write on random nodes until its outcome is known or the client gives up.
func (h *history) proposeWithRetries(random *rand.Rand, w *write) bool {
	for !h.healing.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), h.randomTimeout(random))
		err := h.proposeOnce(ctx, random, w)
		cancel()
		if err == nil {
			return true
		}
		if random.IntN(6) == 0 {
			return false
		}
		time.Sleep(between(random, time.Millisecond, 300*time.Millisecond))
	}
	return false
}

// proposeOnce proposes a write on a random node. Sometimes it also checks that a repetition gets the
// same result.
func (h *history) proposeOnce(ctx context.Context, random *rand.Rand, w *write) error {
	again := random.IntN(8) == 0
	node, name := h.randomNode(random)
	if node == nil {
		return errDown
	}
	w.tries++
	result, err := node.Propose(ctx, w.command)
	if err != nil {
		h.checkError(name, err)
		return err
	}
	if result.Refused != nil {
		h.t.Errorf("%v was refused by %s: %v", w, name, result.Refused)
	}
	w.revision, w.index, w.endTick = result.Revision, result.Index, h.record.now()
	if node, name = h.randomNode(random); again && node != nil {
		h.checkReplay(node, name, w, result)
	}
	return nil
}

func (h *history) checkReplay(node *cluster.Node, name string, w *write, original fsm.Result) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	result, err := node.Propose(ctx, w.command)
	if err != nil {
		h.checkError(name, err)
		return
	}
	if !result.Replayed || result.Refused != nil {
		h.t.Errorf("%v: the retry at %s got %+v, want a replayed success", w, name, result)
	}
	if result.Index != original.Index || result.Revision != original.Revision {
		h.t.Errorf("%v: the retry at %s got the index %d and the revision %d, want %d and %d", w, name, result.Index, result.Revision, original.Index, original.Revision)
	}
}

// checkError fails the test for errors that no injected fault explains.
func (h *history) checkError(name string, err error) {
	var e *cluster.Error
	if !errors.As(err, &e) {
		h.t.Errorf("%s: an error of type %T: %v", name, err, err)
		return
	}
	switch e.Code {
	case cluster.CodeNoLeader, cluster.CodeNotReady, cluster.CodeBusy, cluster.CodeDeadline, cluster.CodeStopping, cluster.CodeOutcomeUnknown:
	default:
		h.t.Errorf("%s: got error %v with code %v, want only errors that an outage explains", name, err, e.Code)
	}
}

// randomRead reads from a random node at a random consistency level.
func (h *history) randomRead(random *rand.Rand, number int, session uint64) *cluster.View {
	level := []cluster.Level{cluster.Linearizable, cluster.Linearizable, cluster.Session, cluster.Stale}[random.IntN(4)]
	wait := h.randomTimeout(random)
	node, name := h.randomNode(random)
	if node == nil {
		return nil
	}
	x := &read{client: number, level: level, node: name, index: session, startTick: h.record.now()}
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	view, err := node.Read(ctx, level, session)
	if err != nil {
		h.checkError(fmt.Sprintf("%s, level %d", name, level), err)
		return nil
	}
	x.view, x.endTick = view, h.record.now()
	h.record.addRead(x)
	if level == cluster.Stale {
		return nil // a stale read may be behind the session, so it does not advance it
	}
	return view
}
