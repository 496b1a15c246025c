package statictoken

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/crypto/argon2"
)

// cheapEntry returns an entry with the cheapest hash that a file may have.
func cheapEntry(token string) Entry {
	id, _ := parseID(token)
	salt := []byte("12345678")
	sum := argon2.IDKey([]byte(token), salt, 1, 8, 1, sumBytes)
	text := fmt.Sprintf("$argon2id$v=%d$m=8,t=1,p=1$%s$%s", argon2.Version, encoding.EncodeToString(salt), encoding.EncodeToString(sum))
	return withIdentity(Entry{ID: id, Hash: text})
}

const annsToken, bobsToken = "tn_ann_aaaaaaaaaaaaaaaaaaaaaaaaaa", "tn_bob_bbbbbbbbbbbbbbbbbbbbbbbbbb"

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
