package api

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/wire"
)

// A member learns the state of their own claims and who took from them, and nothing about others'.
func TestRenewalReportsClaimsAndLosses(t *testing.T) {
	expires := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	served := httptest.NewServer(newTestServer(t, storetest.New(), Config{Auth: tokenAuth{
		"admin": {User: "root", Project: "admin", Roles: []string{"admin"}},
		"eva":   {User: "eva", Project: "ml", Roles: []string{"member"}, Expires: expires},
		"ida":   {User: "ida", Project: "ml", Roles: []string{"member"}},
		"max":   {User: "max", Project: "vision", Roles: []string{"member"}},
	}}))
	defer served.Close()
	const consumer = "c0000000-0000-4000-8000-000000000001"
	call := func(consumers, method, path, body string, want int, into any) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, served.URL+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Auth-Token", consumers)
		req.Header.Set("Content-Type", "application/json")
		resp, err := served.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err == nil && into != nil {
			err = json.Unmarshal(text, into)
		}
		if err != nil || resp.StatusCode != want {
			t.Fatalf("%s %s as %s: %d, %v: %s", method, path, consumers, resp.StatusCode, err, text)
		}
	}
	renew := func(consumers string) (resp wire.RenewedHolds) {
		t.Helper()
		call(consumers, "POST", "/v1/holds/renew", `{"consumers": ["`+consumer+`"], "losses_after": 0}`, 200, &resp)
		return resp
	}
	call("admin", "POST", "/v1/populate", `{"providers": [{"name": "a", "inventories": {"PGPU": {"total": 2}}}, {"name": "b", "inventories": {"PGPU": {"total": 2}}}]}`, 200, nil)
	call("eva", "POST", "/v1/claims", `{"find": {"question": {"groups": [{"resources": {"PGPU": 2}}], "avoid": ["a"]}, "lease_seconds": 30, "consumers": ["`+consumer+`"]}}`, 200, nil)
	if resp := renew("eva"); len(resp.Gone)+len(resp.Losses) != 0 || len(resp.Holds) != 1 || resp.Holds[0].Allocations[0].Name != "b" {
		t.Errorf("intact: %+v", resp)
	}
	var own, other wire.HoldAnswer
	call("eva", "GET", "/v1/consumers/"+consumer+"/hold", "", 200, &own)
	call("ida", "GET", "/v1/consumers/"+consumer+"/hold", "", 200, &other)
	if !own.TokenExpires.Equal(expires) || own.OtherUser {
		t.Errorf("the owner reads TokenExpires %v and OtherUser %t, want %v and false", own.TokenExpires, own.OtherUser, expires)
	}
	if !other.TokenExpires.IsZero() || !other.OtherUser {
		t.Errorf("a colleague reads TokenExpires %v and OtherUser %t, want zero and true", other.TokenExpires, other.OtherUser)
	}

	call("admin", "POST", "/v1/txn", `{"ops": [{"claim": {"consumers": [{"uuid": "`+consumer+`", "allocations": [{"provider": "b", "resources": {"PGPU": 1}}]}]}},
		{"hold": {"consumer": "`+consumer+`"}}]}`, 200, nil)
	reduced := renew("eva")
	if len(reduced.Gone) != 1 || len(reduced.Holds) != 1 {
		t.Errorf("reduced, and without an end: got %d gone and %d holds, want one of each", len(reduced.Gone), len(reduced.Holds))
	}
	if len(reduced.Losses) != 1 || reduced.Losses[0].User != "root" {
		t.Errorf("got losses %+v, want one caused by root", reduced.Losses)
	}
	call("eva", "GET", "/v1/consumers/"+consumer+"/hold?endless=true", "", 200, nil)
	call("ida", "GET", "/v1/consumers/"+consumer+"/hold?endless=true", "", 403, nil)
	if resp := renew("max"); len(resp.Gone) != 1 || len(resp.Holds)+len(resp.Losses) != 0 {
		t.Errorf("another project sees %+v", resp)
	}
}

// A holder needs the end of the claim that expired last to tell whether somebody has shortened it.
func TestLossHasTheEndOfTheLastExpiredClaim(t *testing.T) {
	l := newStoredLab(t)
	for _, end := range []string{forAnHour, `"for_seconds": 600`} {
		l.txn(200, "ann", claimOp(1, "other", oneCPU), holdOp(1, leased+", "+end))
		want := *l.renew("ann", 0).Holds[0].Until
		if err := l.node.EndHolds(); err != nil {
			t.Fatal(err)
		}
		if got := l.renew("ann", 0).Losses; len(got) != 1 || !got[0].Expired || !got[0].Until.Equal(want) {
			t.Errorf("%s: got the losses %+v, want an expiry with the end %v", end, got, want)
		}
	}
}
