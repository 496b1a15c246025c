package statictoken

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/treenode/treenode/transport/auth"
)

// cheapEntry returns an entry with the cheapest hash that a file may have.
func cheapEntry(token string) Entry {
	id, _ := parseID(token)
	salt := []byte("12345678")
	sum := argon2.IDKey([]byte(token), salt, 1, 8, 1, sumBytes)
	text := fmt.Sprintf("$argon2id$v=%d$m=8,t=1,p=1$%s$%s", argon2.Version, encoding.EncodeToString(salt), encoding.EncodeToString(sum))
	return withIdentity(Entry{ID: id, Hash: text})
}

const (
	annsToken = "tn_ann_aaaaaaaaaaaaaaaaaaaaaaaaaa"
	bobsToken = "tn_bob_bbbbbbbbbbbbbbbbbbbbbbbbbb"
	evasToken = "tn_eva_eeeeeeeeeeeeeeeeeeeeeeeeee"
)

// Each token is sent twice, because the second result comes from a cache.
func TestEveryCharacterOfTokenCounts(t *testing.T) {
	w := newFixture(t, nil, cheapEntry(annsToken), cheapEntry(bobsToken))
	for range 2 {
		w.wantStatus("the token", annsToken, 200)
		for i := range annsToken {
			changed := annsToken[:i] + "x" + annsToken[i+1:]
			w.wantStatus(changed, changed, 401)
		}
		w.wantStatus("another's ID", "tn_bob"+annsToken[len("tn_ann"):], 401)
	}
}

func TestCachedTokenFollowsItsEntry(t *testing.T) {
	w := newFixture(t, nil, cheapEntry(annsToken))
	w.wantStatus("the token", annsToken, 200)
	replace := func(e Entry) {
		writeEntries(t, w.path, e)
		w.at = w.at.Add(reloadInterval)
	}
	demoted := cheapEntry(annsToken)
	demoted.Roles, demoted.Expires = []string{"reader"}, new(w.at.Add(time.Hour))
	replace(demoted)
	if got := w.wantStatus("with other roles", annsToken, 200); !slices.Equal(got.Roles, demoted.Roles) {
		t.Errorf("got the roles %q, want %q", got.Roles, demoted.Roles)
	}
	w.at = *demoted.Expires
	w.wantStatus("at its expiry", annsToken, 401)
	replace(cheapEntry(annsToken + "2"))
	w.wantStatus("after a new secret for its ID", annsToken, 401)
}

func TestEachTokenHasTheIdentityOfItsEntry(t *testing.T) {
	expires := time.Unix(1_900_000_000, 0).UTC()
	want := map[string]auth.Identity{
		annsToken: {User: "ann", Project: "vision", Roles: []string{"reader", "member"}, Method: "token", Expires: expires},
		bobsToken: {User: "bob", System: true, Roles: []string{"admin"}, Method: "token"},
	}
	ann, bob := cheapEntry(annsToken), cheapEntry(bobsToken)
	w := newFixture(t, nil,
		Entry{ID: ann.ID, Hash: ann.Hash, User: "ann", Project: "vision", Roles: []string{"reader", "member"}, Expires: &expires},
		Entry{ID: bob.ID, Hash: bob.Hash, User: "bob", System: true, Roles: []string{"admin"}})
	for _, token := range []string{annsToken, bobsToken, annsToken, bobsToken} {
		if got := w.wantStatus(token, token, 200); !reflect.DeepEqual(got, want[token]) {
			t.Errorf("%s: got %+v, want %+v", token, got, want[token])
		}
	}
	for name, want := range map[string]bool{"ann": true, "bob": true, "vision": false, "eva": false} {
		if got := w.HasUser(name); got != want {
			t.Errorf("HasUser(%q) = %t, want %t", name, got, want)
		}
	}
}

// A short sum could be matched by guessing, and a costly hash could exhaust a node's memory.
func TestLimitsOfAHash(t *testing.T) {
	for _, c := range []struct {
		costs     string
		salt, sum int // in bytes
		want      bool
	}{
		{"m=8,t=1,p=1", 8, 16, true}, {"m=65536,t=8,p=4", 64, 64, true},
		{"m=8,t=1,p=1", 7, 16, false}, {"m=8,t=1,p=1", 65, 16, false},
		{"m=8,t=1,p=1", 8, 0, false}, {"m=8,t=1,p=1", 8, 15, false}, {"m=8,t=1,p=1", 8, 65, false},
		{"m=15,t=1,p=2", 8, 16, false}, {"m=65537,t=1,p=1", 8, 16, false},
		{"m=8,t=0,p=1", 8, 16, false}, {"m=8,t=9,p=1", 8, 16, false},
		{"m=8,t=1,p=0", 8, 16, false}, {"m=64,t=1,p=5", 8, 16, false}, {"m=8,t=1,p=1,x", 8, 16, false},
	} {
		fields := []string{"$argon2id$v=19", c.costs, encoding.EncodeToString(make([]byte, c.salt)), encoding.EncodeToString(make([]byte, c.sum))}
		if _, err := parseHash(strings.Join(fields, "$")); (err == nil) != c.want {
			t.Errorf("%+v: got the error %v", c, err)
		}
	}
}

// Concurrent requests share a verification only if they have the same token and the same version of the file.
func TestWaitingVerificationsAreKeptApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, nil, cheapEntry(annsToken))
		for range cap(w.hashSlots) {
			w.hashSlots <- struct{}{}
		}
		send := func(what, token string, want int) {
			go func() { w.wantStatus(what, token, want) }()
			synctest.Wait()
		}
		send("the token", annsToken, 200)
		send("its ID with another secret", annsToken+"2", 401)
		writeEntries(t, w.path, cheapEntry(annsToken+"2"))
		if _, err := w.Reloader().Poll(true); err != nil {
			t.Error(err)
		}
		send("the replaced token", annsToken, 401)
		send("its successor", annsToken+"2", 200)
		for range cap(w.hashSlots) {
			<-w.hashSlots
		}
		synctest.Wait()
	})
}
