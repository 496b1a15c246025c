package tree

import (
	"fmt"
	"iter"
	"slices"
)

// maxRevokedTokens limits the revoked tokens that are remembered. The oldest is dropped first.
const maxRevokedTokens = 4096

// RevokedToken is a person's token that was removed or replaced; before RulesExpiredClaims, only while they had
// claims. Running jobs know only that token. It is remembered so that they can renew, resume and release
// their claims, and learn when one is released. Without it they could not tell a release from an outage,
// and would keep running.
//
// From RulesHolders on, a token that stays valid also gets a record when its user's project or roles change,
// and a record keeps its first project and roles. They tell whether the token may have made a claim
// without a user; see AdoptClaims.
type RevokedToken struct {
	Hash          TokenHash
	User, Project string
	Roles         []string
	At            Time
}

// rememberRevoked records the tokens of old that no user has any more. next may be nil.
func (d *draft) rememberRevoked(old, next *User) {
	// A person without claims may still have a job that has not heard of its release.
	if (d.rules < RulesExpiredClaims || old.Host() != "") && len(d.consumersOf(old.Name, 1)) == 0 {
		return
	}
	keepsRights := next != nil && next.Project == old.Project && slices.Equal(next.Roles, old.Roles)
	for _, t := range old.Tokens {
		key := string(t.Hash[:])
		_, valid := d.usersByToken.get(key)
		if valid && (keepsRights || d.rules < RulesHolders) {
			continue
		}
		record := RevokedToken{t.Hash, old.Name, old.Project, old.Roles, d.at}
		if first, ok := d.revokedTokens.get(key); ok && first.User == old.Name && d.rules >= RulesHolders {
			record.Project, record.Roles = first.Project, first.Roles
		} else if d.revokedTokens.len() >= maxRevokedTokens {
			d.forgetOldestRevoked()
		}
		d.revokedTokens.set(key, &record)
	}
}

func (d *draft) forgetOldestRevoked() {
	var oldest *RevokedToken
	d.revokedTokens.ascend("", func(_ string, r *RevokedToken) bool {
		if oldest == nil || r.At < oldest.At {
			oldest = r
		}
		return true
	})
	d.revokedTokens.delete(string(oldest.Hash[:]))
}

// hasRevokedToken reports whether a revoked token of the user is remembered.
func (d *draft) hasRevokedToken(user string) (found bool) {
	d.revokedTokens.ascend("", func(_ string, r *RevokedToken) bool {
		found = r.User == user
		return !found
	})
	return found
}

// consumersOf returns up to limit consumers of a user, without their allocations.
func (d *draft) consumersOf(user string, limit int) []ConsumerClaim {
	current, owned := &State{tables: *d.tables}, &ConsumerFilter{Users: []string{user}}
	var found []ConsumerClaim
	for c := range current.ConsumersAmong(owned, UUID{}) {
		if !owned.Matches(c) {
			continue
		}
		if found = append(found, ConsumerClaim{Consumer: c.UUID()}); len(found) == limit {
			break
		}
	}
	return found
}

// FindRevokedToken returns the record of a revoked token. The caller must not modify it.
func (s *State) FindRevokedToken(hash TokenHash) (*RevokedToken, bool) {
	return s.revokedTokens.get(string(hash[:]))
}

// NumRevokedTokens returns the number of revoked tokens that are remembered.
func (s *State) NumRevokedTokens() int { return s.revokedTokens.len() }

// RevokedTokens iterates over the revoked tokens by hash.
func (s *State) RevokedTokens() iter.Seq[RevokedToken] {
	return func(yield func(RevokedToken) bool) {
		s.revokedTokens.ascend("", func(_ string, r *RevokedToken) bool { return yield(*r) })
	}
}

// AddRevokedToken adds a revoked token. The builder retains its slice.
func (b *Builder) AddRevokedToken(r RevokedToken) { b.s.revokedTokens.set(string(r.Hash[:]), &r) }

func (s *State) checkRevokedTokens() error {
	for r := range s.RevokedTokens() {
		u := User{Name: r.User, Project: r.Project, Roles: r.Roles, Tokens: []UserToken{{Name: "revoked", Hash: r.Hash}}}
		if err := u.check(); err != nil {
			return fmt.Errorf("revoked token of user %q: %w", r.User, err)
		}
	}
	return nil
}
