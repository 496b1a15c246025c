package integration

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

// A cluster that rejects an ID's timestamp reports its own time. The client then uses
// that time without the caller noticing.
func TestRequestIDsUseClusterTime(t *testing.T) {
	store := clienttest.New(t)
	c, err := client.New([]string{store.URL})
	if err != nil {
		t.Fatal(err)
	}
	told := time.Now().Add(48 * time.Hour).UnixMilli()
	var seen []uuid.UUID
	store.Always(func(to http.Handler, w http.ResponseWriter, r *http.Request) {
		id := uuid.MustParse(r.Header.Get(wire.HeaderRequestID))
		if seen = append(seen, id); id.Version() == 8 {
			r.Header.Set(wire.HeaderRequestID, uuid.Must(uuid.NewV7()).String()) // the store uses the local clock
			to.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(wire.StatusOf(wire.CodeRequestIDExpired))
		_ = json.NewEncoder(w).Encode(wire.ErrorBody{Error: &wire.Error{
			Kind: wire.Rejected, Code: wire.CodeRequestIDExpired, Message: "too old", ClusterTime: told,
		}})
	})
	for _, name := range []string{"host-1", "host-2"} {
		if _, err := c.CreateProvider(t.Context(), wire.CreateProvider{Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	if len(seen) != 3 {
		t.Fatalf("ids %v: one refused, then one for each change are wanted", seen)
	}
	for _, id := range seen[1:] {
		at := int64(0)
		for _, b := range id[:6] {
			at = at<<8 | int64(b)
		}
		if late := at - told; late < 0 || late > time.Minute.Milliseconds() {
			t.Errorf("id %v is of %d ms after the cluster's time", id, late)
		}
	}
	// An ID from the caller is not replaced, because it may identify an earlier write.
	given, err := client.NewRequestID()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.CreateProvider(client.WithRequestID(t.Context(), given), wire.CreateProvider{Name: "host-3"}); !client.IsUnknown(err) {
		t.Errorf("a given id that is expired: %v, want an unknown outcome", err)
	}
}

// The cluster's time can jump again between the rejection that reports it and the next request.
func TestWaitOutlastsACorrectionOfClusterTime(t *testing.T) {
	store := clienttest.New(t)
	c := connect(t, []string{store.URL})
	must(c.Populate(t.Context(), wire.PopulateProvider{Name: "host", Inventories: map[string]wire.Inventory{"VCPU": {Total: 1}}}))(t)
	rejections := make(chan wire.Error, 2)
	rejections <- wire.Error{Kind: wire.Rejected, Code: wire.CodeRequestIDExpired, ClusterTime: time.Now().Add(time.Hour).UnixMilli()}
	rejections <- wire.Error{Kind: wire.Rejected, Code: wire.CodeRequestIDInFuture, ClusterTime: time.Now().UnixMilli()}
	close(rejections)
	store.Always(func(to http.Handler, w http.ResponseWriter, r *http.Request) {
		rejection, ok := <-rejections
		if !ok {
			to.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(wire.StatusOf(rejection.Code))
		_ = json.NewEncoder(w).Encode(wire.ErrorBody{Error: &rejection})
	})
	find := wire.FindClaim{Question: wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}}}
	if result, err := c.ClaimInTurn(t.Context(), find, time.Minute, nil); err != nil || len(result.Chosen) != 1 {
		t.Errorf("got %+v and the error %v, want one claim", result.Chosen, err)
	}
}
