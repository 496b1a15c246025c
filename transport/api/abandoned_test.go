package api

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/transport/placement"
	"github.com/treenode/treenode/transport/wire"
)

// blockingNode keeps each claim until its request ends, and then fails as a follower does.
type blockingNode struct {
	*storetest.Node
	leaderIsSilent bool
}

func (n blockingNode) ChooseOrWait(ctx context.Context, _ cluster.SchedulingRequest, _ cluster.WaitOptions) (fsm.Result, *cluster.Waiting, error) {
	<-ctx.Done()
	return fsm.Result{}, nil, &cluster.Error{Code: cluster.CodeOutcomeUnknown}
}

func (n blockingNode) Read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error) {
	if n.leaderIsSilent && level == cluster.Linearizable {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return n.Node.Read(ctx, level, index)
}

// The alert TreenodeErrors counts the codes from 500.
func TestCountedStatusOfAbandonedClaims(t *testing.T) {
	for _, c := range []struct {
		name, timeoutMillis string
		waitSeconds         int
		leaderIsSilent      bool
		wantPrefix          string
	}{
		{"the caller stops waiting", "5000", 60, false, "499"},
		{"the caller has no time left", "2", 60, false, "499"},
		{"the caller has little time left", "300", 60, false, "499"},
		{"the caller has little time left in an outage", "300", 60, true, "50"},
		{"the leader is silent", "5000", 60, true, "50"},
		{"the queue misses the deadline", "2000", 60, false, "50"},
		{"the caller did not ask to wait", "5000", 0, false, "50"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newTestServer(t, blockingNode{newNode(), c.leaderIsSilent}, Config{})
				ctx, leave := context.WithCancel(t.Context())
				time.AfterFunc(3*time.Second, leave)
				body := fmt.Sprintf(`{"find": {"question": {"groups": [{"resources": {"VCPU": 1}}]}, "ticket": "new", "wait_seconds": %d}}`, c.waitSeconds)
				r := httptest.NewRequestWithContext(ctx, "POST", "/v1/claims", strings.NewReader(body))
				r.Header.Set("Content-Type", "application/json")
				r.Header.Set(wire.HeaderTimeout, c.timeoutMillis)
				s.ServeHTTP(httptest.NewRecorder(), r)

				_, metrics := doRequest(t, s, "GET", "/metrics", "")
				if _, got, _ := strings.Cut(metrics, `treenode_http_requests_total{code="`); !strings.HasPrefix(got, c.wantPrefix) {
					t.Errorf("got the code %.3s, want one that starts with %s", got, c.wantPrefix)
				}
			})
		})
	}
}

// leavingCaller is a node whose caller leaves as soon as the state has been read.
type leavingCaller struct {
	*storetest.Node
	leave func()
}

func (n leavingCaller) Read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error) {
	if level == cluster.Linearizable {
		defer n.leave()
	}
	return n.Node.Read(ctx, level, index)
}

// A single search that is cut off raises the alert TreenodeSearchesCutOff.
func TestAbandonedSearchIsNotCutOff(t *testing.T) {
	node := newNode()
	s := newTestServer(t, node, Config{})
	var hosts []string
	for i := range 300 {
		hosts = append(hosts, fmt.Sprintf(`{"name": "host-%d", "inventories": {"VCPU": {"total": 1}}}`, i))
	}
	doRequest(t, s, "POST", "/v1/populate", `{"providers": [`+strings.Join(hosts, ",")+`]}`)
	const query = "?resources=VCPU:1&limit=300"

	ctx, leaveNative := context.WithCancel(t.Context())
	s.Now = func() time.Time {
		if len(s.SearchSlots) > 0 { // the search has begun
			leaveNative()
		}
		return time.Now()
	}
	s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/v1/candidates"+query, nil))

	ctx, leavePlacement := context.WithCancel(t.Context())
	placementAPI, err := placement.New(leavingCaller{node, leavePlacement}, placement.Config{Metrics: s.Metrics})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequestWithContext(ctx, "GET", "/allocation_candidates"+query, nil)
	r.Header.Set("X-Auth-Token", "admin")
	r.Header.Set("OpenStack-API-Version", "placement 1.39")
	placementAPI.ServeHTTP(httptest.NewRecorder(), r)

	const want = `treenode_candidates_searches_total{outcome="refused"} 2`
	if _, got := doRequest(t, s, "GET", "/metrics", ""); !strings.Contains(got, want) {
		t.Errorf("got the metrics\n%s\nwant %s", got, want)
	}
}
