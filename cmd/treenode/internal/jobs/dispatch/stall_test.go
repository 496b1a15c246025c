package dispatch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/stall"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
)

func TestOfferNamesAFileServerThatHangs(t *testing.T) {
	defer fileSlots.Delete("/home/ann") // the channel belongs to this run's bubble
	inLab(t, func(t *testing.T, l *lab) {
		l.submit("work")
		f := l.waiting[0]
		f.Offering = func(string, lifecycle.OfferedJob) error {
			defer UseFiles("/home/ann")()
			time.Sleep(time.Minute)
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		err := f.Offer(ctx, lifecycle.OfferedJob{}, client.ClaimDetails{})
		if declined, ok := errors.AsType[*lifecycle.Declined](err); !ok || !strings.Contains(declined.Reason, "the file server or disk of /home/ann has not responded") {
			t.Errorf("got %v, want a declined offer that names the file server", err)
		}
	})
}

func TestStallOnAnotherMachineIsQuoted(t *testing.T) {
	var messages sshMessages
	fmt.Fprintf(&messages, "Welcome\n%s/data has not responded\nKilled by signal 15.\n", stall.WarningPrefix)
	p := brokenConnection(nil)
	messages.explain(p)
	if want := "on that machine, the file server or disk of /data has not responded"; p.Text != want {
		t.Errorf("got %q, want %q", p.Text, want)
	}
}
