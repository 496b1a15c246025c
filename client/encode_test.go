package client

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestEncode(t *testing.T) {
	for _, test := range []struct {
		body any
		want string
	}{
		{nil, ""},
		{wire.Claim{}, `{"consumers":[]}`},
		{wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: "u"}}}, `{"consumers":[{"uuid":"u","allocations":[]}]}`},
		{wire.PopulateProvider{Name: "a"}, `{"name":"a"}`},
		{wire.PopulateProvider{Name: "a", Traits: []string{}, Resources: map[string][]wire.Device{"X": nil}}, `{"name":"a","traits":[],"resources":{"X":[]}}`},
		{wire.Txn{Ops: []wire.Op{{SetTraits: &wire.ChangeTraits{Provider: "a"}}}}, `{"ops":[{"set_traits":{"provider":"a","traits":[]}}]}`},
		{wire.PatchProvider{Parent: wire.Null[string]()}, `{"parent":null}`},
		{wire.PatchProvider{}, `{}`},
	} {
		b, err := encode(test.body)
		if err != nil || string(b) != test.want {
			t.Errorf("%+v: %s, %v; want %s", test.body, b, err, test.want)
		}
	}
	// The caller's value stays as it was.
	claim := wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: "u"}}}
	if _, err := encode(claim); err != nil {
		t.Fatal(err)
	}
	if claim.Consumers[0].Allocations != nil {
		t.Error("encode wrote into the caller's list")
	}
	for field, test := range map[string]struct {
		body any
		code wire.Code
	}{
		"ops[0].create_provider.name":       {wire.Txn{Ops: []wire.Op{{CreateProvider: &wire.CreateProvider{Name: "a\xff"}}}}, wire.CodeInvalid},
		"resources":                         {wire.ResourcesRequest{Resources: map[string][]wire.Device{"\xff": nil}}, wire.CodeInvalid},
		"inventories.VCPU.allocation_ratio": {wire.InventoriesRequest{Inventories: map[string]wire.Inventory{"VCPU": {AllocationRatio: math.NaN()}}}, wire.CodeInvalid},
	} {
		_, err := encode(test.body)
		if e := wantError(t, err, wire.Rejected, test.code); e.Field != field {
			t.Errorf("error %v about %q, want %q", err, e.Field, field)
		}
	}
	_, err := encode(wire.TraitsRequest{Traits: []string{strings.Repeat("A", wire.BodyBytesMax)}})
	wantError(t, err, wire.Rejected, wire.CodeTooLarge)
	c, err := New([]string{"a:1"})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Txn(t.Context(), wire.Txn{Ops: make([]wire.Op, wire.OpsPerTxnMax+1)})
	wantError(t, err, wire.Rejected, wire.CodeTooLarge)
}

// wantError checks kind and code.
func wantError(t testing.TB, err error, kind wire.Kind, code wire.Code) *Error {
	t.Helper()
	e, found := errors.AsType[*Error](err)
	if !found {
		t.Fatalf("error %v is not an *Error; want %s (%s)", err, code, kind)
	}
	if e.Kind != kind || e.Code != code {
		t.Fatalf("error %v; want %s (%s)", err, code, kind)
	}
	return e
}
