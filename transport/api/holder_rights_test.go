package api

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// leaseRecorder records the renewals and the reports of stops that reach the leader.
type leaseRecorder struct {
	*storetest.Node
	leases []cluster.Lease
	stops  []cluster.JobStop
}

func (n *leaseRecorder) Renew(ctx context.Context, leases []cluster.Lease) (cluster.Renewed, error) {
	n.leases = leases
	return n.Node.Renew(ctx, nil)
}

func (n *leaseRecorder) Live(_ context.Context, req cluster.LiveRequest) (cluster.LiveResponse, error) {
	if req.Stop != nil {
		n.stops = append(n.stops, *req.Stop)
	}
	return cluster.LiveResponse{}, nil
}

// newLeaseLab returns a lab in which ann has the claims 1 and 2, and bob of the same project has claim 3.
func newLeaseLab(t *testing.T) (*storedLab, *leaseRecorder) {
	t.Helper()
	l := newStoredLab(t)
	node := &leaseRecorder{Node: l.node}
	l.s.Node = node
	for i, user := range []string{"ann", "ann", "bob"} {
		l.txn(200, user, claimOp(i+1, "other", oneCPU), holdOp(i+1, leased))
	}
	return l, node
}

// The leader renews whatever it gets, so the API must leave out the claims of others and keep each holder with its claim.
func TestOnlyOwnLeasesReachTheLeader(t *testing.T) {
	l, node := newLeaseLab(t)
	first, _ := tree.ParseUUID(claimID(1))
	second, _ := tree.ParseUUID(claimID(2))
	want := []cluster.Lease{{Consumer: first, Holder: 1}, {Consumer: second, Holder: 2}}
	for _, n := range [][3]int{{3, 1, 2}, {1, 3, 2}, {1, 2, 3}} {
		body := fmt.Sprintf(`{"consumers": [%q, %q, %q], "holders": [%d, %d, %d]}`, claimID(n[0]), claimID(n[1]), claimID(n[2]), n[0], n[1], n[2])
		resp := decoded[wire.RenewedHolds](t, l.want(200, "ann", "POST /v1/holds/renew", body))
		if !slices.Equal(node.leases, want) || !slices.Equal(resp.Gone, []string{claimID(3)}) {
			t.Errorf("the claims %v: got the renewals %v and the gone claims %q, want %v and claim 3", n, node.leases, resp.Gone, want)
		}
	}
}

// The holder 0 turns off the comparison for its own claim only.
func TestRenewalMayNameOnlySomeHolders(t *testing.T) {
	l, node := newLeaseLab(t)
	for _, holders := range [][2]uint64{{0, 7}, {7, 0}, {0, 0}} {
		l.want(200, "ann", "POST /v1/holds/renew", fmt.Sprintf(`{"consumers": [%q, %q], "holders": [%d, %d]}`, claimID(1), claimID(2), holders[0], holders[1]))
		want := []cluster.Lease{{Consumer: claimUUID(1), Holder: holders[0]}, {Consumer: claimUUID(2), Holder: holders[1]}}
		if !slices.Equal(node.leases, want) {
			t.Errorf("got the renewals %v, want %v", node.leases, want)
		}
	}
}

func TestStopIsReportedOnlyForOwnClaim(t *testing.T) {
	l, node := newLeaseLab(t)
	for n, status := range map[int]int{1: 200, 3: 404, 4: 404} {
		l.want(status, "ann", "POST /v1/holds/stops", fmt.Sprintf(`{"consumer": %q, "stop": {"host": "box", "pid": 7, "in_millis": 1000}}`, claimID(n)))
	}
	if len(node.stops) != 1 {
		t.Errorf("got %d reports at the leader, want 1", len(node.stops))
	}
}

func TestStopReachesTheLeaderAsReported(t *testing.T) {
	l, node := newLeaseLab(t)
	var want []cluster.JobStop
	for _, beforeEnd := range []bool{false, true} {
		for _, withdrawn := range []bool{false, true} {
			l.want(200, "ann", "POST /v1/holds/stops", fmt.Sprintf(`{"consumer": %q,
				"stop": {"host": "box", "pid": 7, "command": "train", "in_millis": 1500, "before_end": %t, "withdrawn": %t}}`, claimID(2), beforeEnd, withdrawn))
			want = append(want, cluster.JobStop{
				Consumer: claimUUID(2), Host: "box", PID: 7, Command: "train", In: 1500 * time.Millisecond, BeforeEnd: beforeEnd, Withdrawn: withdrawn,
			})
		}
	}
	if !slices.Equal(node.stops, want) {
		t.Errorf("got the reports %+v at the leader, want %+v", node.stops, want)
	}
}

// A former holder would otherwise share the claim with the job that has taken it over.
func TestOnlyTheHolderExtendsOrResumesClaim(t *testing.T) {
	l, _ := newLeaseLab(t)
	consumer, _ := tree.ParseUUID(claimID(1))
	former := l.node.View().Tree.HolderOf(consumer)
	present := former + 100
	l.apply(tree.HandOver{Consumer: consumer, From: former, To: present})
	route := func(method, action string, holder uint64) string {
		return fmt.Sprintf("%s /v1/consumers/%s/%s?holder=%d", method, consumer, action, holder)
	}
	l.want(409, "ann", route("PUT", "hold", former), "{"+leased+"}")
	l.want(200, "ann", route("PUT", "hold", present), "{"+leased+"}")
	if err := l.node.EndHolds(); err != nil {
		t.Fatal(err)
	}
	for holder, want := range map[uint64]int{former: 0, present: 1} {
		body := fmt.Sprintf(`{"consumers": [%q], "holders": [%d]}`, consumer, holder)
		if got := decoded[wire.RenewedHolds](t, l.want(200, "ann", "POST /v1/holds/renew", body)).Resumable; len(got) != want {
			t.Errorf("holder %d: got the resumable claims %q, want %d", holder, got, want)
		}
	}
	l.want(400, "ann", route("POST", "resume", 0), "")
	l.want(409, "ann", route("POST", "resume", former), "")
	l.want(200, "ann", route("POST", "resume", present), "")
}

func TestCancellationSkipsJobsOfOthersAnywhere(t *testing.T) {
	for _, options := range []string{"", `, "requeue": true`} {
		l := newJobLab(t)
		l.start(1, "sweep", "other")
		l.want(200, "cy", "POST /v1/jobs", `{"id": "00000002", "name": "sweep"}`)
		l.start(3, "sweep", "other")
		l.want(200, "cy", "POST /v1/jobs", `{"id": "00000004", "name": "sweep"}`)
		const body = `{"jobs": ["00000001", "00000002", "00000003", "00000004"]`
		l.wantCanceled("ann", body+options+"}", "{Waiting:[] Running:[1 3] Ended:0 Forbidden:[2 4] Unknown:[]}")
		l.wantJobs("olga", "", "1 running stopping, 2 waiting, 3 running stopping, 4 waiting")
	}
}
