package tree

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// MaxUsers limits the stored users, including the agents of hosts.
	MaxUsers = 20_000
	// MaxUserTokens limits the tokens of one user.
	MaxUserTokens = 16

	maxUserRoles     = 16
	maxIdentifierLen = 64 // of the name of a person, role or token

	adminRole   = "admin"
	serviceRole = "service"
	agentRole   = "agent"
	// agentPrefix and a host's name make the name of the host's agent.
	agentPrefix = "agent:"
)

// TokenHash is the SHA-256 of a token. It appears only in the log and in snapshots: summaries, changes
// and errors omit it.
type TokenHash [sha256.Size]byte

// User is a person, a CI job or a host's agent whose token hashes the state holds. It is immutable.
type User struct {
	Name string
	// Project is empty for an agent and for a system-scoped user.
	Project string
	Roles   []string
	Created Time
	Tokens  []UserToken // sorted by name
	// Operator is set by SetOperator.
	Operator bool
}

// UserToken is one of a user's tokens.
type UserToken struct {
	Name   string
	Hash   TokenHash
	Issued Time
}

// Host returns the host whose agent the user is, or "".
func (u *User) Host() string {
	if host, ok := strings.CutPrefix(u.Name, agentPrefix); ok {
		return host
	}
	return ""
}

// isAdministrator reports whether the user has the role admin and can log in. u may be nil.
func (u *User) isAdministrator() bool {
	return u != nil && len(u.Tokens) > 0 && u.hasRole(adminRole)
}

// IsOperator reports whether the user is known to have the right to write all claims: by the role admin or
// service, or by SetOperator.
func (u *User) IsOperator() bool {
	return u.Operator || u.hasRole(adminRole) || u.hasRole(serviceRole)
}

func (u *User) hasRole(role string) bool {
	return slices.ContainsFunc(u.Roles, func(r string) bool { return strings.EqualFold(r, role) })
}

func (u *User) findToken(name string) (int, bool) {
	return slices.BinarySearchFunc(u.Tokens, name, func(t UserToken, name string) int { return strings.Compare(t.Name, name) })
}

func (u *User) check() *Error {
	if err := u.checkName(); err != nil {
		return err
	}
	if u.Project != "" && !isOneLine(u.Project, maxOwnerLen) {
		return invalid("project", "the project must be one line of at most %d bytes", maxOwnerLen)
	}
	if len(u.Roles) == 0 || len(u.Roles) > maxUserRoles {
		return invalid("roles", "a user needs from 1 to %d roles", maxUserRoles)
	}
	for _, role := range u.Roles {
		if err := checkIdentifier("roles", "a role", role); err != nil {
			return err
		}
	}
	if len(u.Tokens) > MaxUserTokens {
		return invalid("token_name", "user %s already has %d tokens, which is the maximum", u.Name, MaxUserTokens)
	}
	for i, t := range u.Tokens {
		if err := checkIdentifier("token_name", "a token's name", t.Name); err != nil {
			return err
		}
		outOfOrder := i > 0 && u.Tokens[i-1].Name >= t.Name
		if t.Hash == (TokenHash{}) || outOfOrder {
			return invalid("token_sha256", "each token needs a hash and a name of its own")
		}
	}
	return nil
}

// checkName also ensures that agents, and only they, have the role agent, and nothing else.
func (u *User) checkName() *Error {
	if !strings.HasPrefix(u.Name, agentPrefix) {
		if u.hasRole(agentRole) {
			return invalid("roles", "the role %s is only for users named %sHOST", agentRole, agentPrefix)
		}
		return checkIdentifier("name", "a user's name", u.Name)
	}
	if !isOneLine(u.Host(), maxProviderNameLen) {
		return invalid("name", "the host's name must be one line of 1 to %d bytes", maxProviderNameLen)
	}
	if u.Project != "" || !slices.Equal(u.Roles, []string{agentRole}) {
		return invalid("roles", "the agent of a host has only the role %s, and no project", agentRole)
	}
	return nil
}

// checkIdentifier allows only ASCII, so that two names cannot look alike.
func checkIdentifier(field, what, s string) *Error {
	ok := s != "" && len(s) <= maxIdentifierLen
	for i, c := range []byte(s) {
		if !isIdentifierByte(c, i == 0) {
			ok = false
		}
	}
	if !ok {
		return invalid(field, "%s must have 1 to %d ASCII letters, digits or _ . @ + -, and start with a letter, digit or _", what, maxIdentifierLen)
	}
	return nil
}

func isIdentifierByte(c byte, first bool) bool {
	switch {
	case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '_':
		return true
	}
	return !first && strings.IndexByte(".@+-", c) >= 0
}

func isOneLine(s string, maxBytes int) bool {
	return s != "" && len(s) <= maxBytes && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f })
}

// putUser replaces old by next. Either may be nil.
func (d *draft) putUser(old, next *User) error {
	if next != nil {
		if err := next.check(); err != nil {
			return err
		}
	}
	if old.isAdministrator() && !next.isAdministrator() && d.administrators == 1 {
		return reject(CodeLastAdministrator, "%s is the last stored administrator with a token; add another one first", old.Name)
	}
	if err := d.step("put user"); err != nil {
		return err
	}
	if old != nil {
		d.unindexUser(old)
	}
	if next != nil && !d.indexUser(next) {
		return invalid("token_sha256", "this token is already in use")
	}
	if old != nil {
		d.rememberRevoked(old, next)
	}
	d.userLog = append(d.userLog, write[string, User]{cmp.Or(old, next).Name, old, next})
	return nil
}

// indexUser adds a user. It returns false if one of the tokens is already in use.
func (t *tables) indexUser(u *User) bool {
	for _, token := range u.Tokens {
		if _, taken := t.usersByToken.get(string(token.Hash[:])); taken {
			return false
		}
		t.usersByToken.set(string(token.Hash[:]), u)
	}
	t.users.set(u.Name, u)
	if u.isAdministrator() {
		t.administrators++
	}
	return true
}

func (t *tables) unindexUser(u *User) {
	for _, token := range u.Tokens {
		t.usersByToken.delete(string(token.Hash[:]))
	}
	t.users.delete(u.Name)
	if u.isAdministrator() {
		t.administrators--
	}
}

// FindUser returns the stored user with that name. The caller must not modify it.
func (s *State) FindUser(name string) (*User, bool) { return s.users.get(name) }

// UserByToken returns the stored user who has the token. The caller must not modify it.
func (s *State) UserByToken(hash TokenHash) (*User, bool) { return s.usersByToken.get(string(hash[:])) }

// NumUsers returns the number of stored users.
func (s *State) NumUsers() int { return s.users.len() }

// HasAdministrator reports whether a stored user has the role admin and a token. Once true, it stays true.
func (s *State) HasAdministrator() bool { return s.administrators > 0 }

// Users iterates over the stored users by name.
func (s *State) Users() iter.Seq[User] {
	return func(yield func(User) bool) {
		s.users.ascend("", func(_ string, u *User) bool { return yield(*u) })
	}
}

// AddUser adds a stored user. The builder retains its slices.
func (b *Builder) AddUser(u User) {
	if _, twice := b.s.users.get(u.Name); twice || !b.s.indexUser(&u) {
		b.fail("user %q or one of their tokens appears twice", u.Name)
	}
}

func (s *State) checkUsers() error {
	tokens, administrators := 0, 0
	for u := range s.Users() {
		if err := u.check(); err != nil {
			return fmt.Errorf("user %q: %w", u.Name, err)
		}
		for _, t := range u.Tokens {
			if owner, ok := s.UserByToken(t.Hash); !ok || owner.Name != u.Name {
				return fmt.Errorf("token %s of user %q is not indexed", t.Name, u.Name)
			}
		}
		tokens += len(u.Tokens)
		if u.isAdministrator() {
			administrators++
		}
	}
	if tokens != s.usersByToken.len() || administrators != s.administrators {
		return errors.New("the indexes of users do not match the users")
	}
	return s.checkRevokedTokens()
}

// user emits the changes to a user. The value of a token is when it was issued.
func (w *changeEmitter) user(name string, before, after *User) {
	prev, cur := cmp.Or(before, &User{}), cmp.Or(after, &User{})
	of := Change{Kind: ChangedUser, Name: name}
	w.emitIfChanged(of, "roles", strings.Join(prev.Roles, ","), strings.Join(cur.Roles, ","))
	w.emitIfChanged(of, "project", prev.Project, cur.Project)
	w.emitIfChanged(of, "operator", formatFlag(prev.Operator), formatFlag(cur.Operator))
	for _, t := range prev.Tokens {
		if _, kept := cur.findToken(t.Name); !kept {
			w.emitIfChanged(of, "token "+t.Name, t.Issued.rfc3339(), "")
		}
	}
	for _, t := range cur.Tokens {
		was := ""
		if i, existed := prev.findToken(t.Name); existed {
			was = prev.Tokens[i].Issued.rfc3339()
		}
		w.emitIfChanged(of, "token "+t.Name, was, t.Issued.rfc3339())
	}
}

func formatFlag(set bool) string {
	if set {
		return "true"
	}
	return ""
}
