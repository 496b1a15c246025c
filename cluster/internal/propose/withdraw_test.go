package propose

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
)

// A caller that gives up learns "not applied" only if its command is never sent.
func TestWithdrawnCommandIsNeverSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent, unblock := make(chan string, 10), make(chan struct{})
		b := startBatcher(1, 10, nil, t.Context().Done(), func(batch []*proposal, release func(bool)) {
			for _, p := range batch {
				sent <- string(p.command)
			}
			<-unblock
			release(true)
		})
		expired, cancel := context.WithCancel(t.Context())
		cancel()
		for _, c := range []struct {
			command string
			want    errs.Code // empty if the caller does not give up
		}{{"in flight", errs.OutcomeUnknown}, {"first of a batch", errs.Deadline}, {"awaited", ""}, {"last of a batch", errs.Deadline}} {
			p, err := b.enqueue(t.Context(), []byte(c.command), nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if c.want == "" {
				continue
			}
			if _, err := b.await(expired, p); errs.CodeIn(err) != c.want {
				t.Errorf("%s: got %v, want the code %s", c.command, err, c.want)
			}
		}
		close(unblock)
		time.Sleep(time.Second)
		var got []string
		for len(sent) > 0 {
			got = append(got, <-sent)
		}
		if want := []string{"in flight", "awaited"}; !slices.Equal(got, want) {
			t.Errorf("got the commands %q, want %q", got, want)
		}
	})
}

func TestCommandInFlightAtStopHasUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := make(chan struct{})
		b := startBatcher(1, 1, nil, stopped, func([]*proposal, func(bool)) { close(stopped) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		p, err := b.enqueue(ctx, []byte("command"), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.await(ctx, p); errs.CodeIn(err) != errs.OutcomeUnknown {
			t.Errorf("got %v, want the code %s", err, errs.OutcomeUnknown)
		}
	})
}
