package quorum

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A leader that has a majority stops waiting for the other voters. Their queries
// continue, because cancelling one closes its connection.
func TestTermQueryOutlivesCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := raft.Server{ID: "slow", Address: "a:1"}
		queried, resp := make(chan context.Context), make(chan uint64)
		poller := termPoller{query: func(ctx context.Context, s raft.Server) (uint64, error) {
			if s != slow {
				t.Errorf("asked %v", s)
			}
			queried <- ctx
			return <-resp, nil
		}}
		waitCtx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() {
			_, err := poller.join(waitCtx, slow, []raft.Server{slow})
			done <- err
		}()
		first := <-queried
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("join returned %v when its context ended", err)
		}
		if first.Err() != nil {
			t.Errorf("the question was given up: %v", first.Err())
		}

		// A new caller waits for a new query, which is not sent while the first is in
		// flight.
		got := make(chan uint64)
		go func() {
			term, err := poller.join(t.Context(), slow, []raft.Server{slow})
			if err != nil {
				t.Error(err)
			}
			got <- term
		}()
		synctest.Wait()
		select {
		case <-queried:
			t.Fatal("a second question while the first has no answer")
		default:
		}
		resp <- 1
		<-queried
		resp <- 2
		if term := <-got; term != 2 {
			t.Errorf("an answer, %d, to a question from before the call", term)
		}
	})
}

func TestRemovedServersAreForgotten(t *testing.T) {
	terms := termPoller{query: func(context.Context, raft.Server) (uint64, error) { return 1, nil }}
	a, b, moved := raft.Server{ID: "a", Address: "a:1"}, raft.Server{ID: "b", Address: "b:1"}, raft.Server{ID: "b", Address: "b:2"}
	for _, servers := range [][]raft.Server{{a, b}, {a, moved}} {
		for _, s := range servers {
			if _, err := terms.join(t.Context(), s, servers); err != nil {
				t.Fatal(err)
			}
		}
	}
	if len(terms.voters) != 2 || terms.voters[b] != nil || terms.voters[moved] == nil {
		t.Errorf("it knows %v", terms.voters)
	}
}
