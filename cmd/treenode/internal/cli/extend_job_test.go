package cli

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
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
