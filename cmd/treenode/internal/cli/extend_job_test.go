package cli

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// reportStops makes the store list the stops, one for each request, and the last from then on.
func reportStops(t *testing.T, n *clienttest.Store, stops ...[]wire.JobStop) {
	t.Helper()
	next := make(chan []wire.JobStop, len(stops))
	for _, s := range stops {
		next <- s
	}
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/stops") {
			store.ServeHTTP(w, r)
			return
		}
		resp := wire.JobStopsAnswer{Stops: stops[len(stops)-1]}
		select {
		case resp.Stops = <-next:
		default:
		}
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(resp); err != nil {
			t.Error(err)
		}
	})
}

func TestExtendSaysWhichJobStillStops(t *testing.T) {
	stopping := []wire.JobStop{{Host: "box", PID: 7, Command: "train"}}
	soon := []wire.JobStop{{Host: "box", PID: 7, Command: "train", InMillis: 500}}
	const warning = "warning: the job train (process 7 on box) has already got SIGTERM, and will still be stopped\n"
	for name, c := range map[string]struct {
		stops [][]wire.JobStop
		want  string
	}{
		"stopping": {[][]wire.JobStop{stopping}, warning},
		"too late": {[][]wire.JobStop{soon, stopping}, warning},
		"in time":  {[][]wire.JobStop{soon, nil}, ""},
	} {
		n := furnished(t)
		succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "nb", "--for", "1m")
		reportStops(t, n, c.stops...)
		_, errs, code := run(t, "", "claim", "extend", "nb", "--for", "2h", "--endpoint", n.URL)
		if code != cmdutil.ExitOK || errs != c.want {
			t.Errorf("%s: got exit code %d and %q, want 0 and %q", name, code, errs, c.want)
		}
	}
}

func TestExtendRefusesStoppingJob(t *testing.T) {
	n := furnished(t)
	leaseFor(t, n, 60)
	reportStops(t, n, []wire.JobStop{{PID: 7}})
	before := n.Node.View().Tree.Revision()
	errs := fails(t, n, cmdutil.ExitRejected, "claim", "extend", uuidB, "--for", "2h")
	if after := n.Node.View().Tree.Revision(); !strings.Contains(errs, "already got SIGTERM") || after != before {
		t.Errorf("got %q and revision %d, want a refusal and revision %d", errs, after, before)
	}
}

func TestExtendWithPlusAddsTime(t *testing.T) {
	n := furnished(t)
	succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "nb", "--for", "24h")
	wantLeft := func(when string, want time.Duration) {
		t.Helper()
		for _, hold := range n.Node.View().Tree.Holds(tree.UUID{}) {
			if got := time.Until(time.UnixMicro(int64(hold.Until))); (got - want).Abs() > time.Minute {
				t.Errorf("%s: got %v left, want %v", when, got, want)
			}
		}
	}
	succeed(t, n, "claim", "extend", "nb", "--for", "+3h")
	wantLeft("after the extension", 27*time.Hour)

	hasInOrder(t, fails(t, n, cmdutil.ExitRejected, "claim", "extend", "nb", "--for", "3h"), "--for +3h", "--shorten")
	wantLeft("after the refusal", 27*time.Hour)
	succeed(t, n, "claim", "extend", "nb", "--for", "28h")
	succeed(t, n, "claim", "extend", "nb", "--for", "28h")
	wantLeft("after a later end", 28*time.Hour)

	_, errs, _ := run(t, "", "claim", "extend", "nb", "--for", "3h", "--shorten", "--endpoint", n.URL)
	wantLeft("after the shortening", 3*time.Hour)
	_, undo, found := strings.Cut(errs, "To undo that: treenode ")
	if !found || !strings.Contains(errs, "this shortens the claim") {
		t.Fatalf("got %q, want a warning with a command", errs)
	}
	run(t, "", strings.Fields(undo)...)
	wantLeft("after "+undo, 28*time.Hour)
}

func TestJobWithoutEndGetsOneOnlyWithShorten(t *testing.T) {
	n := furnished(t)
	leaseFor(t, n, 0)
	before := n.Node.View().Tree.Revision()
	hasInOrder(t, fails(t, n, cmdutil.ExitRejected, "claim", "extend", uuidB, "--for", "3h"), "has no end", "--shorten")
	if after := n.Node.View().Tree.Revision(); after != before {
		t.Errorf("got revision %d after the refusal, want %d", after, before)
	}
	if _, errs, code := run(t, "", "claim", "extend", uuidB, "--for", "3h", "--shorten", "--endpoint", n.URL); code != cmdutil.ExitOK {
		t.Fatalf("got exit code %d and %q with --shorten, want 0", code, errs)
	}
	hasInOrder(t, succeed(t, n, "claim", "show", uuidB), "in 3h")
}

func TestExtendWithPlusRefusesJobWithoutEnd(t *testing.T) {
	n := furnished(t)
	leaseFor(t, n, 0)
	if errs := fails(t, n, cmdutil.ExitRejected, "claim", "extend", uuidB, "--for", "+3h"); !strings.Contains(errs, "has no end") {
		t.Errorf("got %q, want it to say that the job has no end", errs)
	}
}

func TestExtendRequiresADurationUnlessTheClaimHasAnIdleNotice(t *testing.T) {
	n := furnished(t)
	leaseFor(t, n, 3600)
	for _, ref := range []string{uuidB, uuidA, "typo"} {
		hasInOrder(t, fails(t, n, cmdutil.ExitUsage, "claim", "extend", ref), "--for is required")
	}

	succeed(t, n, "limit", "set", "--user", "eva", "idle=1h")
	consumer, _ := tree.ParseUUID(uuidB)
	before, _ := n.Node.View().Tree.HoldOf(consumer)
	id, _ := n.Node.RequestID()
	notice := tree.Txn{Ops: []tree.Op{tree.GiveIdleNotice{Consumer: consumer, Revision: before.Revision}}}
	if _, err := n.Node.Propose(t.Context(), fsm.Command{RequestID: id, Txn: notice}); err != nil {
		t.Fatal(err)
	}
	hasInOrder(t, succeed(t, n, "claim", "show", uuidB), "idle", "ends after", "treenode claim extend")
	hasInOrder(t, succeed(t, n, "claim", "extend", uuidB), "The notice is withdrawn")
	if out := succeed(t, n, "claim", "show", uuidB); strings.Contains(out, "idle") {
		t.Errorf("after the extension: got %q, want no notice", out)
	}
	if after, _ := n.Node.View().Tree.HoldOf(consumer); after.IdleStop != 0 || after.Until != before.Until {
		t.Errorf("got %+v, want no notice and the end %d", after, before.Until)
	}

	n.Close()
	hasInOrder(t, fails(t, n, cmdutil.ExitUsage, "claim", "extend", uuidB, "--timeout", "100ms"), "--for is required", "can't be looked up")
}

func TestNegativeTimesAreRefused(t *testing.T) {
	for _, line := range []string{
		"run --gpus 1 --for -1h -- true", "run --gpus 1 --wait -1s -- true", "run --gpus 1 --grace -1s -- true",
		"submit --gpus 1 --for -1h -- true", "claim new --gpus 1 --wait -1s", "claim extend nb --for -1h",
	} {
		if _, errs, code := run(t, "", strings.Fields(line)...); code == cmdutil.ExitOK || !strings.Contains(errs, "must not be negative") {
			t.Errorf("%s: got exit code %d and %q, want a refusal of the negative time", line, code, errs)
		}
	}
}
