package api

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
)

// The default roles have most rights together. The tests in this file use a policy that grants each right by itself.

// rightsAuth authenticates ann of the project vision. Her token lists her rights, which are also her roles.
type rightsAuth struct{}

func (rightsAuth) Authenticate(r *http.Request) (auth.Identity, error) {
	return auth.Identity{User: "ann", Project: "vision", Roles: strings.Fields(auth.Token(r))}, nil
}

// useSingleRights replaces the lab's server by one with rightsAuth.
func (l *storedLab) useSingleRights(node Node) {
	l.t.Helper()
	var file strings.Builder
	for _, action := range nativeActions {
		file.WriteString(action + ": 'role:" + action + "'\n")
	}
	rules, err := policy.New(policy.Secure, []byte(file.String()))
	if err != nil {
		l.t.Fatal(err)
	}
	l.reconfigure(node, Config{Policy: rules})
	l.s.Auth = rightsAuth{}
}

var nativeActions = slices.DeleteFunc(policy.Actions(), policy.Placement)

// allRightsBut returns a token for rightsAuth.
func allRightsBut(lacking ...string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(nativeActions), func(a string) bool { return slices.Contains(lacking, a) }), " ")
}

func TestRouteNeedsItsOwnRight(t *testing.T) {
	rights := []struct{ routes, action string }{ // the first match counts
		{`/healthz|/readyz|/v1/whoami|/v1/together`, ""},
		{`/openapi.json`, policy.ReadDescription},
		{`/metrics`, policy.ReadMetrics},
		{`/v1/backup`, policy.Backup},
		{`/v1/txn`, policy.Transact},
		{`/v1/reshape`, policy.Reshape},
		{`/v1/(audit|history)`, policy.ReadAudit},
		{`/v1/usage/`, policy.ReadHours},
		{`GET /v1/users`, policy.ReadUsers},
		{`/v1/users`, policy.WriteUsers},
		{`GET /v1/(digest|cluster$|node)`, policy.ReadCluster},
		{`/v1/(cluster|node)`, policy.WriteCluster},
		{`GET /v1/(traits|resource-classes)`, policy.ReadVocabulary},
		{`/v1/(traits|resource-classes)`, policy.WriteVocabulary},
		{`/v1/usage|/jobs/search|/allocations|GET /v1/(consumers|holds|jobs|queue|status|unclaimed|limits|user-limits)`, policy.ReadConsumers},
		{`/v1/(limits|user-limits)`, policy.WriteLimits},
		{`/v1/(consumers|claims|holds|jobs|queue)`, policy.WriteConsumers},
		{`/cordon`, policy.WriteCordons},
		{`GET |/changed|/v1/(overview|candidates|fit|explain)`, policy.ReadProviders},
		{`/v1/(providers|populate)`, policy.WriteProviders},
	}
	l := newStoredLab(t)
	l.useSingleRights(l.node)
	routes := new(server).routes()
	variable := regexp.MustCompile(`\{\w+\}`)
	for _, right := range rights {
		pattern, token := regexp.MustCompile(right.routes), allRightsBut(right.action, policy.WriteHolds, policy.WriteOwnClaims, policy.ReadOwnHistory)
		var others []rest.Route
		for _, r := range routes {
			if !pattern.MatchString(r.Method + " " + r.Path) {
				others = append(others, r)
			} else if right.action != "" {
				l.want(http.StatusForbidden, token, r.Method+" "+variable.ReplaceAllString(r.Path, "x"), "")
			}
		}
		routes = others
	}
	for _, r := range routes {
		t.Errorf("got no right for %s %s, want one in the table", r.Method, r.Path)
	}
}

// blockedQueueNode has two waiting claims of ann. One waits for a provider that is out of service, and the other for room.
type blockedQueueNode struct {
	*storetest.Node
	queue []cluster.QueueItem
}

func (n blockedQueueNode) Live(_ context.Context, req cluster.LiveRequest) (resp cluster.LiveResponse, _ error) {
	if req.Cancel != nil {
		resp.Canceled = &n.queue[slices.IndexFunc(n.queue, func(item cluster.QueueItem) bool { return item.ID == req.Cancel.ID })]
	}
	resp.Queue = n.queue
	resp.Delays = slices.Grow(resp.Delays, 1)[:1] // package cluster has no name for the type of a delay
	resp.Delays[0].Item = n.queue[0]
	return resp, nil
}

// ChooseOrWait takes the ticket for the ID of a waiting claim.
func (n blockedQueueNode) ChooseOrWait(_ context.Context, _ cluster.SchedulingRequest, turn cluster.WaitOptions) (fsm.Result, *cluster.Waiting, error) {
	item := n.queue[slices.IndexFunc(n.queue, func(item cluster.QueueItem) bool { return item.ID == turn.Ticket })]
	return fsm.Result{}, &cluster.Waiting{Cause: "room", Outlook: item.Outlook}, nil
}

func TestResponseShowsOnlyWhatTheCallerMayRead(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "olga", claimOp(1, "other", `"VCPU": 8`, `"project": "web", "user": "stranger",`), holdOp(1, forAnHour))
	l.txn(200, "ann", claimOp(2, "box_gpu0", oneGPU), holdOp(2, forAnHour))
	gpu, _ := l.node.View().Tree.Find(tree.ByName("box_gpu0"))
	broken, _ := l.node.View().Tree.Find(tree.ByName("box_gpu1"))
	full, _ := l.node.View().Tree.Find(tree.ByName("other"))
	job := endedJob(1, "private-job", tree.JobDone, 0)
	job.Job.User = "stranger"
	l.apply(job, tree.CordonProvider{Provider: tree.ByName("box_gpu1"), Reason: "burnt"}, tree.CreateTrait{Trait: "CUSTOM_SECRET"},
		tree.SetLimit{Project: "web", Class: "VCPU", Amount: 8},
		tree.SetUnclaimed{Host: tree.ByName("box"), Uses: []tree.UnclaimedUse{{PID: 7, User: "intruder", Providers: []tree.UUID{gpu.UUID()}}}})
	cpu := []candidates.Resource{{Class: "VCPU", Amount: 2}}
	queue := []cluster.QueueItem{{ID: "0000000a"}, {ID: "0000000b"}}
	for i := range queue {
		queue[i].Project, queue[i].User = "vision", "ann"
		queue[i].Cause, queue[i].Amounts = "room", cpu
	}
	queue[0].Obstacle, queue[1].Planned = broken.UUID(), full.UUID()
	l.useSingleRights(blockedQueueNode{l.node, queue})

	const question = `{"groups": [{"resources": {"VCPU": 1}}], "below": "other"}`
	find := func(fields string) string {
		return `{"find": {"question": ` + question + `, "for_seconds": 60` + fields + `}}`
	}
	waitsForRepair, waitsForRoom := find(`, "wait_seconds": 600, "ticket": "0000000a"`), find(`, "wait_seconds": 600, "ticket": "0000000b"`)
	// Without WriteConsumers, a caller may search without ReadProviders.
	asMember := []string{policy.ReadProviders, policy.WriteConsumers}
	providers, consumers := []string{policy.ReadProviders}, []string{policy.ReadConsumers}
	for _, c := range []struct {
		lacking             []string
		route, body, secret string
	}{
		{consumers, "POST /v1/overview", `{"of": ["other"], "class": "VCPU"}`, claimID(1)},
		{consumers, "POST /v1/explain", question, claimID(1)},
		{consumers, "POST /v1/claims", find(""), claimID(1)},
		{consumers, "POST /v1/claims", waitsForRoom, claimID(1)},
		{consumers, "POST /v1/txn", txnOf(claimOp(3, "box_NUMA0", oneCPU, `"project": "web",`)), claimID(1)},
		{consumers, "POST /v1/txn?dry_run=true", txnOf(releaseOp(1)), "stranger"},
		{consumers, "GET /v1/consumers/" + claimID(2) + "/hold", "", "intruder"},
		{consumers, "PUT /v1/consumers/" + claimID(1) + "/hold?dry_run=true", `{"for_seconds": 7200}`, "0000000a"},
		{consumers, "PUT /v1/limits/vision/VCPU?dry_run=true", `{"limit": 1}`, "0000000a"},
		{[]string{policy.ReadConsumers, policy.WriteConsumers, policy.WriteHolds}, "DELETE /v1/consumers/" + claimID(1) + "?dry_run=true", "", "stranger"},
		{consumers, "GET /v1/watch?after=0&objects=true", "", "stranger"},
		{consumers, "GET /v1/watch?after=0&below=box", "", "intruder"},
		{providers, "GET /v1/queue", "", "burnt"},
		{providers, "GET /v1/queue", "", `"shortage"`},
		{providers, "GET /v1/jobs", "", "burnt"},
		{providers, "GET /v1/jobs", "", "other has 0"},
		{providers, "GET /v1/usage", "", `"capacity"`},
		{providers, "POST /v1/txn?dry_run=true", `{"preconditions": [{"provider_has": {"provider": "box"}}], "ops": [` + releaseOp(2) + `]}`, `"revision"`},
		{asMember, "POST /v1/claims", waitsForRepair, "burnt"},
		{asMember, "POST /v1/claims", waitsForRoom, `"shortage"`},
		{[]string{policy.ReadJobs}, "GET /v1/jobs", "", "private-job"},
		{[]string{policy.ReadVocabulary}, "GET /v1/watch?after=0&kinds=trait_name", "", "CUSTOM_SECRET"},
		{[]string{policy.ReadUsers}, "GET /v1/watch?after=0&kinds=user", "", "max"},
		{[]string{policy.ReadAudit}, "GET /v1/watch?after=0&kinds=allocation", "", "olga"},
	} {
		method, path, _ := strings.Cut(c.route, " ")
		// The caller with all rights comes first, so that a cache has the secret.
		if _, got := doRequest(t, l.s, method, path, c.body, auth.TokenHeader, allRightsBut()); !strings.Contains(got, c.secret) {
			t.Errorf("%s with all rights: got %s, want %s in it", c.route, got, c.secret)
		}
		if _, got := doRequest(t, l.s, method, path, c.body, auth.TokenHeader, allRightsBut(c.lacking...)); strings.Contains(got, c.secret) {
			t.Errorf("%s without %s: got %s, want no %s in it", c.route, c.lacking, got, c.secret)
		}
	}
	for id, secret := range map[string]string{"0000000a": "burnt", "0000000b": claimID(1)} {
		if got := l.want(200, allRightsBut(policy.ReadProviders), "DELETE /v1/queue/"+id, ""); strings.Contains(got, secret) {
			t.Errorf("the cancellation of %s: got %s, want no %s in it", id, got, secret)
		}
	}
}
