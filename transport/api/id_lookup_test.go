package api

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// newLookupLab returns a lab with two subnets, of which each has the same VLANs and ports.
func newLookupLab(t *testing.T) *storedLab {
	t.Helper()
	l := newStoredLab(t)
	l.want(200, "olga", "PUT /v1/resource-classes/CUSTOM_VLAN", "")
	const numbers = `"CUSTOM_VLAN": {"ids": "100-101"}, "SRIOV_NET_VF": {"ids": "1-5,100"}`
	// As an import may, this gives IPV4_ADDRESS another kind of addresses.
	l.want(200, "olga", "POST /v1/txn", `{"allow_nested_nova_hosts": true, "ops": [{"populate": {"providers": [
		{"name": "net-a", "inventories": {"IPV4_ADDRESS": {"ids": "10.8.0.1-10.8.0.9,10.8.0.20"}, `+numbers+`}},
		{"name": "net-b", "inventories": {"IPV4_ADDRESS": {"ids": "2001:db8::1-2001:db8::ffff:ffff:ffff"}, `+numbers+`}}]}}]}`)
	return l
}

// claimIDs returns the operation that gives claim n one CPU, and ids of a class of net-a.
func claimIDs(n int, owner, class string, ids ...string) string {
	allocations := `{"provider": "other", "resources": {"VCPU": 1}}`
	if ids != nil {
		allocations += fmt.Sprintf(`, {"provider": "net-a", "resources": {%q: %d}, "ids": {%[1]q: ["%[3]s"]}}`, class, len(ids), strings.Join(ids, `", "`))
	}
	return fmt.Sprintf(`{"claim": {"consumers": [{"uuid": %q, "project": "vision", "user": %q, "allocations": [%s]}]}}`, claimID(n), owner, allocations)
}

func TestProvidersByID(t *testing.T) {
	l := newLookupLab(t)
	for query, want := range map[string]string{
		"10.8.0.20": "net-a", "10.8.0.20/24": "net-a", "10.8.0.10": "", "2001:DB8:0::f": "net-b", "100": "net-a net-b", "100&name=net-b": "net-b", "100&limit=1": "net-a", "6": "",
	} {
		var names []string
		for _, p := range decoded[wire.Providers](t, l.want(200, "ann", "GET /v1/providers?id="+query, "")).Providers {
			names = append(names, p.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("id=%s: got the providers %q, want %q", query, got, want)
		}
	}
	for _, id := range []string{"", "ten", "1-5"} {
		l.want(400, "ann", "GET /v1/providers?id="+id, "")
	}
}

func TestFreeIDsComeInPages(t *testing.T) {
	l := newLookupLab(t)
	l.txn(200, "olga", claimIDs(1, "ann", "IPV4_ADDRESS", "10.8.0.1", "10.8.0.4", "10.8.0.5", "10.8.0.9"), claimIDs(2, "ann", "CUSTOM_VLAN", "100", "101"))
	for query, want := range map[string][]string{
		"net-a/inventories?limit=5": {"map[CUSTOM_VLAN: IPV4_ADDRESS:10.8.0.2-10.8.0.3,10.8.0.6-10.8.0.8,10.8.0.20 SRIOV_NET_VF:1-5,100]"},
		"net-a/inventories?limit=3": {"map[CUSTOM_VLAN: IPV4_ADDRESS:10.8.0.2-10.8.0.3,10.8.0.6-10.8.0.8,10.8.0.20]", "map[SRIOV_NET_VF:1-5,100]"},
		"net-a/inventories?limit=2": {
			"map[CUSTOM_VLAN: IPV4_ADDRESS:10.8.0.2-10.8.0.3,10.8.0.6-10.8.0.8]", "map[IPV4_ADDRESS:10.8.0.20 SRIOV_NET_VF:1-5]", "map[SRIOV_NET_VF:100]",
		},
		"net-b/inventories?limit=1": {
			"map[CUSTOM_VLAN:100-101]", "map[IPV4_ADDRESS:2001:db8::1-2001:db8::ffff:ffff:ffff]", "map[SRIOV_NET_VF:1-5]", "map[SRIOV_NET_VF:100]",
		},
		"other/inventories?limit=1": {"map[]"},
	} {
		var got []string
		for after := ""; len(got) <= len(want); {
			page := decoded[wire.InventoriesAnswer](t, l.want(200, "ann", "GET /v1/providers/"+query+"&free_ids=true"+after, ""))
			got = append(got, fmt.Sprint(page.FreeIDs))
			if page.Next == "" {
				break
			}
			after = "&after=" + url.QueryEscape(page.Next)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the pages %q, want %q", query, got, want)
		}
	}
	for _, query := range []string{"free_ids=perhaps", "limit=5", "free_ids=true&limit=0", "free_ids=true&limit=1001", "free_ids=true&after=7"} {
		l.want(400, "ann", "GET /v1/providers/net-a/inventories?"+query, "")
	}
}

// A user learns when her own claims had an id, even if other records say whose they were.
func TestUserReadsOnlyOwnPartOfAnIDsHistory(t *testing.T) {
	l := newLookupLab(t)
	const class, address = "IPV4_ADDRESS", "10.8.0.5"
	for _, op := range []string{
		claimIDs(1, "ann", class), claimIDs(1, "ann", class, address), claimIDs(1, "ann", class), releaseOp(1),
		claimIDs(2, "bob", class, address), releaseOp(2),
		claimIDs(3, "bob", class), claimIDs(3, "bob", class, address), claimIDs(3, "ann", class, address), claimIDs(3, "ann", class),
		claimIDs(4, "ann", "CUSTOM_VLAN", "100"),
	} {
		l.txn(200, "olga", op)
	}
	l.restart()
	for _, c := range []struct{ token, of, want string }{
		{"olga", address, "+1 -1 +2 -2 +3 -3"}, {"ann", address, "+1 -1 -3"}, {"ann", "id:100", "+4"}, {"ann", "10.8.0.6", ""},
	} {
		h := decoded[wire.History](t, l.want(200, c.token, "GET /v1/history?of="+c.of, ""))
		var events []string
		for _, r := range slices.Backward(h.Records) {
			if r.Kind != "change" {
				continue
			}
			event := "?"
			for _, v := range r.Changes {
				if v.Kind == "id" {
					event = map[bool]string{true: "+", false: "-"}[v.After != ""] + v.Consumer[len(v.Consumer)-1:]
				}
			}
			events = append(events, event)
		}
		if got := strings.Join(events, " "); got != c.want || h.Of == nil || h.Of.Kind != "id" {
			t.Errorf("%s reads %s: got %q about %+v, want %q about an id", c.token, c.of, got, h.Of, c.want)
		}
		if want := c.token == "ann"; h.OnlyOwn != want {
			t.Errorf("%s reads %s: got only_own = %t, want %t", c.token, c.of, h.OnlyOwn, want)
		}
	}
}

func TestUserReadsAnIDsHistoryInPages(t *testing.T) {
	l := newLookupLab(t)
	const class = "CUSTOM_VLAN"
	// Only records of later pages, or without the id, say whose claim 1 was.
	for _, op := range []string{
		claimIDs(1, "ann", class), claimIDs(1, "ann", class, "100"), claimIDs(1, "ann", class), claimIDs(1, "bob", class),
		claimIDs(1, "bob", class, "100"), claimIDs(1, "bob", class), claimIDs(1, "ann", class), claimIDs(1, "ann", class, "100"), releaseOp(1),
	} {
		l.txn(200, "olga", op)
	}
	for range 500 { // as many records as one request filters
		l.txn(200, "olga", claimIDs(2, "bob", class, "100"))
		l.txn(200, "olga", releaseOp(2))
	}
	l.restart()
	var got []int
	for after := ""; len(got) < 10; {
		h := decoded[wire.History](t, l.want(200, "ann", "GET /v1/history?of=id:100&limit=1"+after, ""))
		got = append(got, len(slices.DeleteFunc(h.Records, func(r wire.AuditRecord) bool { return r.Kind != "change" })))
		if h.Next == "" {
			break
		}
		after = "&after=" + h.Next
	}
	// The first request ends after Bob's records. A last page may have only the gap at the start of the log.
	if want := []int{0, 1, 1, 1, 1}; !slices.Equal(got, want) && !slices.Equal(got, append(want, 0)) {
		t.Errorf("got pages with %v changes, want %v", got, want)
	}
}

func TestOnlyNewRangesMustBeUsable(t *testing.T) {
	l := newLookupLab(t)
	const stored = `{"IPV4_ADDRESS": {"ids": "2001:db8::1-2001:db8::ffff:ffff:ffff", "reserved": 1}}`
	l.want(200, "olga", "PATCH /v1/providers/net-b/inventories", `{"inventories": `+stored+`}`)
	l.want(200, "olga", "POST /v1/populate", `{"providers": [{"name": "net-b", "inventories": `+stored+`}]}`)
	for _, c := range []struct{ route, body, field string }{
		{"PUT /v1/providers/net-b/inventories", `{"inventories": {"IPV4_ADDRESS": {"ids": "2001:db8::/64"}}}`, "inventories.IPV4_ADDRESS.ids"},
		{"PATCH /v1/providers/net-a/inventories", `{"inventories": {"CUSTOM_VLAN": {"ids": "01:00:5e:00:00:01"}}}`, "inventories.CUSTOM_VLAN.ids"},
		{"POST /v1/populate", `{"providers": [{"name": "net-c", "inventories": ` + stored + `}]}`, "providers[0].inventories.IPV4_ADDRESS.ids"},
		{"POST /v1/txn", `{"ops": [{"reshape": {"inventories": {"net-a": ` + stored + `}}}]}`, "ops[0].reshape.inventories.net-a.IPV4_ADDRESS.ids"},
	} {
		got := decoded[struct{ Error wire.Error }](t, l.want(400, "olga", c.route, c.body)).Error
		if got.Field != c.field || !strings.Contains(got.Message, "address") {
			t.Errorf("%s: got %q about %s, want a refusal of the addresses in %s", c.route, got.Message, got.Field, c.field)
		}
	}
}

func TestAddingAnIDBeyondTheLimitNamesIt(t *testing.T) {
	l := newLookupLab(t)
	l.txn(200, "olga", `{"claim": {"consumers": [{"uuid": "`+claimID(1)+`", "allocations": [{"provider": "net-b", "resources": {"IPV4_ADDRESS": 1000}}]}]}}`)
	for _, class := range []string{"IPV4_ADDRESS", "CUSTOM_VLAN"} {
		body := `{"amend": {"consumer": "` + claimID(1) + `", "find": {"groups": [{"resources": {"` + class + `": 1}}]}}}`
		got := decoded[struct{ Error wire.Error }](t, l.want(409, "olga", "POST /v1/claims", body)).Error
		if got.Code != wire.CodeAmountInvalid || !strings.Contains(got.Message, "at most 1000 ids") {
			t.Errorf("%s: got %s: %s, want the limit of ids", class, got.Code, got.Message)
		}
	}
}
