package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/google/uuid"
)

// After a restore, an index can exceed 32 bits.
var _ int64 = Result{}.Index

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, options ...ClientOption) *ClientWithResponses {
	t.Helper()
	node, _, _ := strings.Cut(os.Getenv("TREENODE_ENDPOINTS"), ",")
	c, err := NewClientWithResponses("http://"+node, options...)
	check(t, err)
	return c
}

func TestTreeClaimAndRejection(t *testing.T) {
	c, ctx := connect(t), t.Context()
	built, err := c.TransactWithResponse(ctx, nil, Txn{Ops: []Op{
		{CreateProvider: &CreateProvider{Name: "shelf"}},
		{CreateProvider: &CreateProvider{Name: "box", Parent: new("shelf")}},
	}})
	check(t, err)
	if built.JSON200 == nil {
		t.Fatalf("got %s, want two new providers", built.Body)
	}
	stocked, err := c.SetInventoriesWithResponse(ctx, "box", nil, SetInventoriesJSONRequestBody{Inventories: map[string]Inventory{"VCPU": {Total: new(int64(4))}}})
	check(t, err)
	if stocked.JSON200 == nil {
		t.Fatalf("got %s, want a new inventory", stocked.Body)
	}

	question := Question{Below: new("shelf"), Groups: &[]Group{{Resources: &map[string]int64{"VCPU": 3}}}}
	claim := ClaimRequest{Find: &FindClaim{Question: question, LeaseSeconds: new(int64(600))}}
	id, err := uuid.NewV7()
	check(t, err)
	for range 2 { // the repetition claims nothing more
		claimed, err := c.ClaimWithResponse(ctx, &ClaimParams{TreenodeRequestId: &id}, claim)
		check(t, err)
		if claimed.JSON200 == nil || (*claimed.JSON200.Chosen)[0].Allocations[0].Name != "box" {
			t.Fatalf("got %s, want a claim on box", claimed.Body)
		}
	}

	rejected, err := c.ClaimWithResponse(ctx, nil, claim)
	check(t, err)
	if body := rejected.JSONDefault; body == nil || body.Error.Kind != "rejected" || body.Error.Code != "nothing_fits" {
		t.Errorf("got %s, want the rejection nothing_fits", rejected.Body)
	}
}

func TestUnknownErrorCode(t *testing.T) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusConflict)
	io.WriteString(w, `{"error": {"kind": "rejected", "code": "of_a_later_version", "message": ""}}`)
	resp, err := ParseClaimResponse(w.Result())
	check(t, err)
	var got string = resp.JSONDefault.Error.Code // an enum would have a type of its own
	if got != "of_a_later_version" {
		t.Errorf("got the code %q, want of_a_later_version", got)
	}
}

func TestWatch(t *testing.T) {
	resp, err := connect(t).Watch(t.Context(), nil)
	check(t, err)
	defer resp.Body.Close()
	var first Event
	check(t, json.NewDecoder(resp.Body).Decode(&first))
	if first.Cursor == nil {
		t.Errorf("got the event %+v, want a cursor", first)
	}
}

// The generated types are strict about UUIDs and times, so a wrong format in the document makes a call fail.
func TestEveryReadDecodes(t *testing.T) {
	errSkipped := errors.New("not a read that ends")
	c := connect(t, WithRequestEditorFn(func(_ context.Context, r *http.Request) error {
		if r.Method != http.MethodGet || r.URL.Path == "/v1/watch" {
			return errSkipped
		}
		r.URL.Path = strings.Replace(r.URL.Path, "/consumers/host-1", "/consumers/chat", 1) // a claim of the example
		return nil
	}))
	succeeded := 0
	for method, function := range reflect.ValueOf(c).Methods() {
		if !strings.HasSuffix(method.Name, "WithResponse") {
			continue
		}
		args := []reflect.Value{reflect.ValueOf(t.Context())}
		for i := 1; i < function.Type().NumIn()-1; i++ { // the last parameter is variadic
			arg := reflect.New(function.Type().In(i)).Elem()
			if arg.Kind() == reflect.String {
				arg.SetString("host-1")
			}
			args = append(args, arg)
		}
		results := function.Call(args)
		switch err, _ := results[1].Interface().(error); {
		case errors.Is(err, errSkipped):
		case err != nil:
			t.Errorf("%s: got %v, want a decoded response", method.Name, err)
		case results[0].Interface().(interface{ StatusCode() int }).StatusCode() == http.StatusOK:
			succeeded++
		}
	}
	if succeeded < 35 {
		t.Errorf("got %d successful reads, want at least 35", succeeded)
	}
}
