package precondition

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/internal/jobrule"
	"github.com/treenode/treenode/transport/wire"
)

// A predecessor can't report its outcome during an outage, whether or not the request outlasts that.
func TestOutageDoesNotCountAgainstPredecessor(t *testing.T) {
	const doubtLeft = 5 * time.Second
	for _, outage := range []time.Duration{2 * doubtLeft, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			store := clienttest.InMemory()
			c, err := client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			jobs := []Job{{ID: "22222222", Deferred: true, After: NewPredecessors([]string{"11111111"})}}
			wantDecisions := func(when string, want int) {
				t.Helper()
				got, err := Decide(t.Context(), c, wire.JobSelection{}, jobs)
				if err != nil || len(got) != want {
					t.Fatalf("%s an outage of %v: got the decisions %v and the error %v, want %d and no error", when, outage, got, err, want)
				}
			}
			doubt := jobrule.DoubtFor(jobrule.Unknown)
			wantDecisions("before", 0)
			time.Sleep(doubt - doubtLeft)

			store.LoseLeader()
			end := time.Now().Add(outage)
			time.AfterFunc(outage, store.Lead)
			if got, err := Decide(t.Context(), c, wire.JobSelection{}, jobs); len(got) > 0 {
				t.Fatalf("during an outage of %v: got the decisions %v and the error %v, want no decision", outage, got, err)
			}
			time.Sleep(time.Until(end))
			wantDecisions("right after", 0)
			time.Sleep(doubt)
			wantDecisions("long after", 1)
		})
	}
}
