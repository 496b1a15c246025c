package integration

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// The lease runs out during the takeover, and the leader rejects the resumption until an agent has reported the job.
func TestJobOutlastsRejectedResumptionAtTakeover(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeForbidden, wire.CodeLimitExceeded} {
		holding(t, func(t *testing.T, r *renewing, c *client.Client) {
			first := holdTask(t, c, client.HoldOptions{})
			first.Abandon()
			offer, _ := first.Offer()
			reported := time.Now().Add(time.Minute)
			machine := r.connect(t)
			learnClock(t, machine)
			r.nodes[0].Next(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
				store.ServeHTTP(w, q)
				ok(t, r.nodes[0].EndHolds())
				r.nodes[0].Always(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
					if strings.HasSuffix(q.URL.Path, "/resume") && time.Now().Before(reported) {
						says(code)(store, w, q)
						return
					}
					store.ServeHTTP(w, q)
				})
			})
			h := must(machine.TakeOver(t.Context(), offer, wire.FindClaim{}, client.HoldOptions{Fenced: true, Persistent: true}))(t)
			defer h.Abandon()
			time.Sleep(30 * time.Second)
			if isLost(h) || r.has(taskUUID) {
				t.Fatalf("%s: got the error %v and a claim: %t; want a hold without a claim", code, h.Err(), r.has(taskUUID))
			}
			time.Sleep(time.Minute)
			if isLost(h) || !r.has(taskUUID) {
				t.Errorf("%s, after the report: got the error %v and a claim: %t; want a hold with its claim", code, h.Err(), r.has(taskUUID))
			}
		})
	}
}
