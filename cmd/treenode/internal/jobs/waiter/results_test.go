package waiter

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/transport/wire"
)

// A successor with a copy finds its predecessor's machine after an outage, and after the cluster has forgotten the record.
func TestSuccessorFindsResultsAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t)
		earlier := newOrder(s, 1, 1)
		earlier.Job.Copy, earlier.LastMachine = &projectcopy.Copy{Project: []byte("/project")}, "box"
		s.dir.retire(*earlier)
		j := &waitingJob{Order: newOrder(s, 2, 1), server: s, turn: newTurn(nil)}
		j.ResultsFile = "results"
		writeFile(t, s.dir.path(filesDir, j.ResultsFile), earlier.Job.ID)

		cluster, back := clienttest.InMemory(), time.Now().Add(10*time.Minute)
		defer cluster.Close()
		cluster.Always(func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
			if time.Now().Before(back) {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(wire.JobList{Unknown: []string{earlier.Job.ID}}) // in memory
		})
		c, err := client.New([]string{cluster.URL}, client.WithHTTPClient(&http.Client{Transport: cluster}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		results, err := j.awaitResults(t.Context(), c)
		if err != nil || !slices.Equal(results.Machines, []string{"box"}) {
			t.Errorf("got the machines %q and the error %v, want only box", results.Machines, err)
		}
	})
}
