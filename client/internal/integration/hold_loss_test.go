package integration

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// onLossSearch serves the renewals that ask for a loss with search, as a store that has no records of old leases.
func onLossSearch(search fault) fault {
	return func(store http.Handler, w http.ResponseWriter, q *http.Request) {
		body, _ := io.ReadAll(q.Body)
		q.Body = io.NopCloser(bytes.NewReader(body))
		if !bytes.Contains(body, []byte("losses_after")) {
			raiseResumableFrom(store, w, q)
			return
		}
		search(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) { raiseResumableFrom(store, w, q) }), w, q)
	}
}

// findsNoLoss responds as a node that has restarted, and keeps no audit.
func findsNoLoss(store http.Handler, w http.ResponseWriter, q *http.Request) {
	recorded := httptest.NewRecorder()
	store.ServeHTTP(recorded, q)
	maps.Copy(w.Header(), recorded.Header())
	w.WriteHeader(recorded.Code)
	_, _ = io.WriteString(w, strings.Replace(recorded.Body.String(), `"losses"`, `"hidden"`, 1))
}

// slowly delays a response by as long as a search of the audit log may take.
func slowly(f fault) fault {
	return func(store http.Handler, w http.ResponseWriter, q *http.Request) {
		select {
		case <-time.After(2 * time.Second):
			f(store, w, q)
		case <-q.Context().Done():
			broken(store, w, q)
		}
	}
}

func serves(store http.Handler, w http.ResponseWriter, q *http.Request) { store.ServeHTTP(w, q) }

// removeDuringOutage removes a hold's claim while its renewals fail for longer than its lease.
func (r *renewing) removeDuringOutage(t *testing.T, c *client.Client, h *client.Held) {
	t.Helper()
	r.fail(says(wire.CodeNoLeader))
	time.Sleep(35 * time.Second)
	must(c.Release(t.Context(), h.Chosen().Consumer))(t)
}

// Only one node has the release, and other jobs keep that node from searching for a while.
func TestReleasedJobWaitsForABusyNode(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeBusy, wire.CodeRateLimited} {
		holding(t, func(t *testing.T, r *renewing, _ *client.Client) {
			r.joinInMemory()
			r.nodes[1].Always(says(wire.CodeNoLeader))
			c := connect(t, r.endpoints(), client.WithHTTPClient(&http.Client{Transport: r.fakeCluster}))
			h := must(c.Hold(t.Context(), gpus(1), client.HoldOptions{Fenced: true, Persistent: true}))(t)
			r.removeDuringOutage(t, c, h)
			r.nodes[1].Always(onLossSearch(says(code)))
			r.fail(onLossSearch(findsNoLoss))
			time.Sleep(time.Minute)
			r.nodes[1].Always(onLossSearch(serves))
			time.Sleep(time.Minute)
			if claimed := r.has(h.Chosen().Consumer); claimed || !isLost(h) {
				t.Errorf("%s: got claimed: %t, lost: %t; want the hold lost, and no claim", code, claimed, isLost(h))
			}
			ok(t, h.Release(t.Context()))
		})
	}
}

func TestJobClaimsAgainIfNoAuditHasItsLoss(t *testing.T) {
	for name, search := range map[string]fault{"slow": slowly(findsNoLoss), "unreadable": says(wire.CodeInternal)} {
		holding(t, func(t *testing.T, r *renewing, c *client.Client) {
			h := must(c.Hold(t.Context(), gpus(1), client.HoldOptions{Fenced: true, Persistent: true}))(t)
			r.removeDuringOutage(t, c, h)
			r.fail(onLossSearch(search))
			time.Sleep(time.Minute)
			if claimed := r.has(h.Chosen().Consumer); !claimed || isLost(h) {
				t.Errorf("%s audit: got claimed: %t, and the error %v; want a new claim", name, claimed, h.Err())
			}
			ok(t, h.Release(t.Context()))
		})
	}
}

// The backup has the claim, and somebody releases it before its job returns.
func TestReleaseAfterRestoreIsFoundByASlowSearch(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		h := must(c.Hold(t.Context(), gpus(1), client.HoldOptions{Fenced: true, Persistent: true}))(t)
		r.fail(says(wire.CodeNoLeader))
		r.nodes[0].Node.Cluster = "restored"
		admin := connect(t, r.endpoints(), client.WithHTTPClient(&http.Client{Transport: r.fakeCluster}))
		must(admin.Release(t.Context(), h.Chosen().Consumer))(t)
		r.fail(onLossSearch(slowly(serves)))
		time.Sleep(time.Minute)
		if claimed := r.has(h.Chosen().Consumer); claimed || !isLost(h) {
			t.Errorf("got claimed: %t, lost: %t; want the hold lost, and no claim", claimed, isLost(h))
		}
		ok(t, h.Release(t.Context()))
	})
}

// A job resumes its claim in a restored cluster, and is extended before its next renewal.
func TestExtensionAfterRestoreAndResumeCounts(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		h := must(c.Hold(t.Context(), gpus(1), client.HoldOptions{Fenced: true, Persistent: true}))(t)
		ok(t, h.SetEnd(t.Context(), time.Hour))
		r.fail(says(wire.CodeNoLeader))
		time.Sleep(35 * time.Second)
		ok(t, r.nodes[0].EndHolds())
		r.nodes[0].Node.Cluster = "restored"
		r.fail(raiseResumableFrom)
		for range 30 {
			if time.Sleep(time.Second); r.has(h.Chosen().Consumer) {
				break
			}
		}
		time.Sleep(time.Second)
		must(c.ExtendHold(t.Context(), h.Chosen().Consumer, wire.HoldRequest{ForSeconds: 4 * 3600, LeaseSeconds: 30}))(t)
		time.Sleep(time.Minute)
		if left, _ := h.Expiry(); left.Round(time.Hour) != 4*time.Hour {
			t.Errorf("got %v left, want about 4h", left)
		}
		ok(t, h.Release(t.Context()))
	})
}
