package client

import (
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// batchedRequests are a claim, a read and a write with distinct names.
var batchedRequests = []*request{
	{
		method: http.MethodPut, path: "/v1/consumers/c0ffee00-0000-4000-8000-000000000001", requestID: "c0ffee00-0000-7000-8000-000000000002",
		body: []byte(`{"project":"p","user":"u","allocations":[{"provider":"host-17","resources":{"DISK_GB":20,"MEMORY_MB":1024,"VCPU":1}}]}`),
	},
	{method: http.MethodGet, path: "/v1/providers/a%22b/inventories", rawQuery: "consistency=stale"},
	{method: http.MethodPost, path: "/v1/providers", distinctNames: true, body: []byte(`{"name":"a\"b"}`)},
}

// marshalCall is like appendCall, but uses encoding/json.
func marshalCall(t testing.TB, r *request) []byte {
	call := wire.TogetherCall{Method: r.method, Path: r.path, RequestID: r.requestID, Body: r.body}
	if r.rawQuery != "" {
		call.Path += "?" + r.rawQuery
	}
	if r.distinctNames {
		call.Names = wire.NamesDistinct
	}
	b, err := json.Marshal(call)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestAppendCallMatchesEncodingJSON(t *testing.T) {
	for _, r := range batchedRequests {
		own, standard := appendCall(nil, r), marshalCall(t, r)
		var got, want any
		if err := errors.Join(json.Unmarshal(own, &got), json.Unmarshal(standard, &want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %s, want %s: %v", own, standard, err)
		}
	}
}

func BenchmarkAppendCall(b *testing.B) {
	claim := batchedRequests[0]
	b.Run("own", func(b *testing.B) {
		for b.Loop() {
			appendCall(make([]byte, 0, claim.size()), claim)
		}
	})
	b.Run("standard", func(b *testing.B) {
		for b.Loop() {
			marshalCall(b, claim)
		}
	})
}
