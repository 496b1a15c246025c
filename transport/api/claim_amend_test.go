package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// newAmendLab returns a lab with two hosts and a subnet, in which ann's timed claim 1 has a CPU of host-1 and an address.
func newAmendLab(t *testing.T) *storedLab {
	t.Helper()
	l := newStoredLab(t)
	const inSite = `"aggregates": ["a0000000-0000-4000-8000-000000000001"]`
	l.want(200, "olga", "POST /v1/populate", `{"providers": [
		{"name": "host-1", "traits": ["COMPUTE_NODE"], `+inSite+`, "inventories": {"VCPU": {"total": 4}}},
		{"name": "host-2", "traits": ["COMPUTE_NODE"], `+inSite+`, "inventories": {"VCPU": {"total": 4}}},
		{"name": "subnet", "traits": ["MISC_SHARES_VIA_AGGREGATE"], `+inSite+`, "inventories": {"IPV4_ADDRESS": {"ids": "10.8.0.1-10.8.0.9"}}}]}`)
	l.txn(200, "ann", claimOp(1, "host-1", oneCPU), holdOp(1, forAnHour))
	l.amend("ann", 1, `"find": `+oneAddress)
	return l
}

const (
	oneAddress = `{"groups": [{"resources": {"IPV4_ADDRESS": 1}}]}`
	addCPU     = `"add": [{"provider": "host-1", "resources": {"VCPU": 1}}]`
	firstClaim = "host-1 map[VCPU:1] map[]; subnet map[IPV4_ADDRESS:1] map[IPV4_ADDRESS:[10.8.0.1]]"
)

// postClaim returns the allocations that a request gets, or the code and field of its error.
func (l *storedLab) postClaim(token, query, body string, headers ...string) string {
	l.t.Helper()
	_, text := doRequest(l.t, l.s, "POST", "/v1/claims"+query, body, append(headers, "X-Auth-Token", token)...)
	answer := decoded[struct {
		Chosen []wire.Chosen
		Error  *wire.Error
	}](l.t, text)
	if e := answer.Error; e != nil {
		return strings.TrimSpace(fmt.Sprint(e.Code, " ", e.Field))
	}
	var parts []string
	for _, chosen := range answer.Chosen {
		for _, a := range chosen.Allocations {
			parts = append(parts, fmt.Sprint(a.Name, " ", a.Resources, " ", a.IDs))
		}
	}
	return strings.Join(parts, "; ")
}

func amendBody(n int, fields string) string {
	return fmt.Sprintf(`{"amend": {"consumer": %q, %s}}`, claimID(n), fields)
}

func (l *storedLab) amend(token string, n int, fields string, headers ...string) string {
	l.t.Helper()
	return l.postClaim(token, "", amendBody(n, fields), headers...)
}

func TestAmendmentKeepsTheRest(t *testing.T) {
	l := newAmendLab(t)
	uuid, _ := tree.ParseUUID(claimID(1))
	before, _ := l.node.View().Tree.HoldOf(uuid)
	const subnet = "subnet map[IPV4_ADDRESS:2] map[IPV4_ADDRESS:[10.8.0.1 10.8.0.7]]"
	for _, step := range [][2]string{
		{`"find": {"groups": [{"resources": {"IPV4_ADDRESS": 1}, "ids": {"IPV4_ADDRESS": ["10.8.0.7"]}}]}`, "host-1 map[VCPU:1] map[]; " + subnet},
		{`"move": {"keep_source": true}`, "host-1 map[VCPU:1] map[]; " + subnet + "; host-2 map[VCPU:1] map[]"},
		{`"drop": [{"provider": "host-1"}]`, subnet + "; host-2 map[VCPU:1] map[]"},
		{`"move": {}, "find": {"groups": [{"resources": {"VCPU": 3}}]}`, subnet + "; host-1 map[VCPU:3] map[]"},
	} {
		if got := l.amend("olga", 1, step[0]); got != step[1] {
			t.Errorf("%s: got %q, want %q", step[0], got, step[1])
		}
	}
	l.wantOwners("vision/ann")
	if after, _ := l.node.View().Tree.HoldOf(uuid); after.Until != before.Until || after.Fence <= before.Fence {
		t.Errorf("got the hold %+v, want the end of %+v with a later fence", after, before)
	}
}

func TestAmendmentErrorsNameTheirField(t *testing.T) {
	l := newAmendLab(t)
	revision := l.node.View().Tree.Revision()
	naming := func(amount int, ids string) string {
		return fmt.Sprintf(`"resources": {"IPV4_ADDRESS": %d}, "ids": {"IPV4_ADDRESS": [%s]}`, amount, ids)
	}
	for fields, want := range map[string]string{
		`"drop": []`:   "invalid amend",
		`"drop": [{}]`: "invalid amend.drop[0]",
		`"drop": [{"provider": "subnet"}, {"id": "ten"}]`:                                                               "invalid amend.drop[1].id",
		`"drop": [{"provider": "subnet"}, {"id": "10.8.0.1"}]`:                                                          "invalid amend.drop[1]",
		`"drop": [{"provider": "subnet"}, {"provider": "host-1"}]`:                                                      "invalid amend.drop",
		`"drop": [{"provider": "nowhere"}]`:                                                                             "provider_not_found amend.drop[0].provider",
		`"drop": [{"amount": 1}]`:                                                                                       "invalid amend.drop[0].amount",
		`"drop": [{"resource_class": "VCPU", "amount": 2}]`:                                                             "invalid amend.drop[0].amount",
		`"drop": [{"provider": "` + strings.Repeat("x", 2000) + `"}]`:                                                   "invalid amend.drop[0].provider",
		`"drop": [` + strings.Repeat(`{"id": "1"},`, 1000) + `{}]`:                                                      "too_large amend",
		`"drop": [{"id": "10.8.0.1"}], "find": ` + oneAddress:                                                           "invalid amend.find",
		`"add": [{"provider": "host-1", "resources": {"VCPU": 0}}]`:                                                     "invalid amend.add[0].resources.VCPU",
		`"add": [{"provider": "host-1", "resources": {"VCPU": 4}}]`:                                                     "capacity_exceeded amend.add[0].resources.VCPU",
		`"add": [{"provider": "host-2", "resources": {"PGPU": 1}}]`:                                                     "inventory_not_found amend.add[0].resources.PGPU",
		`"add": [{"provider": "subnet", ` + naming(1, `"1.2.3.4"`) + `}]`:                                               "inventory_not_found amend.add[0].ids.IPV4_ADDRESS",
		`"move": {}, ` + addCPU:                                                                                         "invalid amend.add[0].provider",
		`"move": {}, "find": {"groups": [{"name": "a", "resources": {"VCPU": 1}}, {"resources": {"IPV4_ADDRESS": 2}}]}`: "invalid amend.find.groups[1].resources.IPV4_ADDRESS",
		`"move": {}, "find": {"groups": [{"resources": {"VCPU": 1}}, {"name": "a", "resources": {"VCPUS": 1}}]}`:        "resource_class_not_found amend.find.groups[1].resources.VCPUS",

		`"move": {"from": "host-2"}`:                                  "invalid amend.move.from",
		`"move": {}, "find": {"below": "nowhere"}`:                    "provider_not_found amend.find.below",
		`"move": {}, "find": {"below": "other"}`:                      "nothing_fits amend",
		`"move": {}, "find": {"groups": [{"traits": ["CUSTOM_NO"]}]}`: "trait_not_found amend.find.groups[0].traits",
		`"find": {}`:                            "invalid amend.find.groups",
		`"find": {"query": "resources=VCPU:1"}`: "invalid amend.find.query",
		`"find": {"groups": [{"resources": {"IPV4_ADDRESS": 1, "VCPUS": 1}}]}`: "resource_class_not_found amend.find.groups[0].resources.VCPUS",
		`"find": {"groups": [{` + naming(1, `"10.8.0.1"`) + `}]}`:              "capacity_exceeded amend.find.groups[0].ids.IPV4_ADDRESS",
		`"find": {"groups": [{` + naming(1, `"10.8.0.2", "10.8.0.3"`) + `}]}`:  "invalid amend.find.groups[0].ids.IPV4_ADDRESS",
		`"find": {"groups": [{` + naming(2, `"10.8.0.2", "10.8.0.2"`) + `}]}`:  "invalid amend.find.groups[0].ids.IPV4_ADDRESS",
		addCPU + `, "preconditions": [{"provider_absent": "x"}]`:               "invalid amend.preconditions[0]",
	} {
		if got := l.amend("olga", 1, fields); got != want {
			t.Errorf("%.200s: got %q, want %q", fields, got, want)
		}
	}
	for body, want := range map[string]string{
		amendBody(2, addCPU): "consumer_not_found amend.consumer",
		`{"find": {"question": {"groups": [{` + naming(1, `"10.9.0.1"`) + `}]}}}`:                    "inventory_not_found find.question.groups[0].ids.IPV4_ADDRESS",
		`{"find": {"question": {"groups": [{` + naming(1, `"10.8.0.5"`) + `}]}, "count": 2}}`:        "invalid find.question.groups",
		`{"find": {"question": {"groups": [{` + naming(1, `"10.8.0.5"`) + `}]}, "wait_seconds": 9}}`: "invalid find.wait_seconds",
	} {
		if got := l.postClaim("olga", "", body); got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
	if text := l.want(200, "olga", "POST /v1/fit", `{"questions": [{"groups": [{`+naming(1, `"10.8.0.5"`)+`}]}]}`); !strings.Contains(text, "can't name ids") {
		t.Errorf("a count that names an id: got %s, want a problem", text)
	}
	l.postClaim("olga", "?dry_run=true", amendBody(1, addCPU))
	if got := l.node.View().Tree.Revision(); got != revision {
		t.Errorf("got the revision %d after refusals and a dry run, want %d", got, revision)
	}
}

func TestRefusedMoveSaysWhatTheClaimNeeds(t *testing.T) {
	l := newStoredLab(t)
	const aggregate = "a0000000-0000-4000-8000-000000000001"
	l.want(200, "olga", "POST /v1/populate", `{"providers": [{"name": "eu"},
		{"name": "host-1", "parent": "eu", "traits": ["COMPUTE_NODE", "HW_CPU_X86_AVX2"], "aggregates": ["`+aggregate+`"], "inventories": {"VCPU": {"total": 4}}},
		{"name": "host-2", "parent": "eu", "traits": ["COMPUTE_NODE"], "inventories": {"VCPU": {"total": 4}}}]}`)
	uuid, _ := tree.ParseUUID(aggregate)
	l.apply(tree.SetName{Of: tree.OfAggregate, UUID: uuid, Name: "gold"})
	l.want(200, "olga", "POST /v1/claims", `{"find": {"consumers": ["`+claimID(1)+`"], "question": {"below": "eu",
		"groups": [{"name": "cpu", "resources": {"VCPU": 1}, "traits": ["HW_CPU_X86_AVX2"], "aggregates": ["gold"]}]}}}`)
	const want = "there is no room for the claim; the claim needs: below eu, member of gold, trait HW_CPU_X86_AVX2; " +
		`a move keeps the claim's conditions and shape, unless it has "forget" (--forget)`
	text := l.want(409, "olga", "POST /v1/claims", amendBody(1, `"move": {}`))
	if got := decoded[struct{ Error wire.Error }](t, text).Error.Message; got != want {
		t.Errorf("got the message %q, want %q", got, want)
	}
}

func TestAmendmentHasTheRightsAndLimitsOfAReplacement(t *testing.T) {
	l := newAmendLab(t)
	l.txn(200, "olga", claimOp(2, "host-2", oneCPU, `"project": "vision", "user": "ann", `))
	l.txn(200, "bob", claimOp(3, "host-2", oneCPU), holdOp(3, forAnHour))
	l.apply(tree.CordonProvider{Provider: tree.ByName("other"), Reason: "a fan"})
	l.want(200, "olga", "PUT /v1/limits/vision/VCPU", `{"limit": 3}`)
	const addAddress = `"find": ` + oneAddress
	for _, c := range []struct {
		name, token string
		claim       int
		fields      string
		want        wire.Code
	}{
		{"another user's claim", "ann", 3, addAddress, wire.CodeForbidden},
		{"a colleague's claim", "bob", 1, addAddress, wire.CodeForbidden},
		{"a claim without an end", "ann", 2, addAddress, wire.CodeForbidden},
		{"an agent", "agent:box", 1, addAddress, wire.CodeForbidden},
		{"a cordoned provider", "ann", 1, `"drop": [{"provider": "host-1"}], "add": [{"provider": "other", "resources": {"VCPU": 1}}]`, wire.CodeForbidden},
		{"above the limit", "ann", 1, addCPU, wire.CodeLimitExceeded},
		{"both hosts count", "ann", 1, `"move": {"keep_source": true}`, wire.CodeLimitExceeded},
		{"a move at the limit", "ann", 1, `"move": {}`, "subnet"},
		{"a member's own claim", "bob", 3, addAddress, "host-2"},
	} {
		if got := l.amend(c.token, c.claim, c.fields); !strings.HasPrefix(got, string(c.want)) {
			t.Errorf("%s: got %q, want it to begin with %q", c.name, got, c.want)
		}
	}
	l.wantOwners("vision/ann", "vision/ann", "vision/bob")
	if got, want := l.want(403, "bob", "POST /v1/claims", amendBody(1, addAddress)), "belongs to user ann"; !strings.Contains(got, want) {
		t.Errorf("a colleague's claim: got %s, want a message with %q", got, want)
	}

	text := l.want(200, "olga", "POST /v1/claims", amendBody(2, `"drop": [{"provider": "host-2"}], "add": [{"provider": "other", "resources": {"VCPU": 1}}]`))
	if got := decoded[wire.Result](t, text).OutOfService; len(got) != 1 {
		t.Errorf("an operator adds a cordoned provider: got the warnings %+v, want one", got)
	}

	l.useSingleRights(l.node)
	blind := allRightsBut(policy.ReadProviders)
	if got := l.amend(blind, 2, addAddress); !strings.HasPrefix(got, "forbidden") {
		t.Errorf("a search without the right to read providers: got %q, want forbidden", got)
	}
}

func TestAmendmentCanBeRetried(t *testing.T) {
	l := newAmendLab(t)
	id := []string{wire.HeaderRequestID, requestID(500).String()}
	l.amend("ann", 1, addCPU)
	for range 2 {
		if got := l.amend("ann", 1, `"drop": [{"resource_class": "VCPU", "amount": 1}]`, id...); got != firstClaim {
			t.Errorf("got %q, want %q", got, firstClaim)
		}
	}
	if got := l.amend("ann", 1, addCPU, id...); !strings.HasPrefix(got, "request_id_reused") {
		t.Errorf("another amendment with that id: got %q, want request_id_reused", got)
	}
	outdated := fmt.Sprintf(`, "preconditions": [{"consumer_generation": {"consumer": %q, "generation": 1}}]`, claimID(1))
	if got := l.amend("ann", 1, addCPU+outdated); !strings.HasPrefix(got, "conflict") {
		t.Errorf("with an outdated generation: got %q, want conflict", got)
	}
}

func TestOnlyItsHolderAmendsALeasedClaim(t *testing.T) {
	l := newAmendLab(t)
	holder := decoded[wire.Result](t, l.txn(200, "ann", claimOp(2, "host-1", oneCPU), holdOp(2, leased))).Revision
	byHolder := func(n uint64) string {
		return fmt.Sprintf(`, "preconditions": [{"consumer_holder": {"consumer": %q, "holder": %d}}]`, claimID(2), n)
	}
	for _, c := range [][2]string{{"", "invalid amend.preconditions"}, {byHolder(holder + 1), "conflict"}, {byHolder(holder), "host-1 map[VCPU:2]"}} {
		if got := l.amend("ann", 2, addCPU+c[0]); !strings.HasPrefix(got, c[1]) {
			t.Errorf("with%s: got %q, want it to begin with %q", c[0], got, c[1])
		}
	}
}

func TestJobsClaimCannotBeAmended(t *testing.T) {
	l := newAmendLab(t)
	for _, kind := range []jobid.Kind{jobid.Foreground, jobid.Submitted} {
		body := fmt.Sprintf(`{"amend": {"consumer": %q, %s}}`, kind.Mark(jobid.Consumer("0a1b2c3d", "seed")), addCPU)
		if got, want := l.postClaim("olga", "", body), "invalid amend.consumer"; got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}
