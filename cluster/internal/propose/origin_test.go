package propose

import (
	"errors"
	"reflect"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// The leader must know a follower's caller exactly as the follower does. Without the token, a revoked one would work.
func TestSourceRoundTrip(t *testing.T) {
	for _, token := range []tree.TokenHash{{}, {1, 2}} {
		want := Origin{
			User: "ann", Project: "vision", Roles: []string{"member", "reader"}, Attributes: []string{"a=1", "b=2"},
			Action: tree.WriteOwnClaims, Request: "req-1", Client: "192.0.2.1", GlobalRequest: "req-2", Token: token,
		}
		encoded := appendSource(nil, &source{logged: want.Logged(), roles: want.Roles, attributes: want.Attributes})
		got, err := decodeSource(encoded)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got.origin(), want) || got.logged != want.Logged() {
			t.Errorf("got %+v, want %+v", got, want)
		}
		for _, length := range []int{1, len(encoded) - 1} {
			if got, err := decodeSource(encoded[:length]); !errors.Is(err, errTruncatedOrigin) {
				t.Errorf("the first %d bytes: got %+v, %v; want %v", length, got, err, errTruncatedOrigin)
			}
		}
	}
}

// Such a role would reach the leader as an attribute or a token.
func TestRoleCannotPassForAttribute(t *testing.T) {
	if err := (&source{roles: []string{"member", attributePrefix + "a=1"}}).check(); err == nil {
		t.Error("check() = nil, want an error")
	}
}

func TestCutKeepsWholeCharacters(t *testing.T) {
	for limit, want := range []string{"", "a", "a", "a", "a€", "a€b"} {
		if got := Truncate("a€b", limit); got != want {
			t.Errorf("Truncate(%d) = %q, want %q", limit, got, want)
		}
	}
}
