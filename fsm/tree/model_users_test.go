package tree

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// modelToken is one token of a stored user. The model keeps only valid names, roles and hashes.
type modelToken struct{ user, name string }

func (c *generator) userOp() Op {
	name, token, hash := pick(c, "u", "v", "w"), pick(c, "default", "ci"), TokenHash{1, pick[byte](c, 1, 2, 3, 4, 5, 6, 7, 8)}
	add := AddUser{Name: name, Roles: []string{pick(c, "user", "user", "admin")}, Token: token, Hash: hash}
	if c.s.NumUsers() == 0 {
		return FoundUsers{[]AddUser{add}}
	}
	return pick[Op](c, add, add, FoundUsers{[]AddUser{add}}, UpdateUser{Name: name, Roles: add.Roles},
		SetUserToken{name, token, pick(c, hash, TokenHash{})}, AddUserToken{name, token, hash}, RemoveUser{name, c.rarely(2)},
		SetOperator{name, c.rarely(2)}, AdoptClaims{pick(c, name, name, ""), []UUID{c.knownConsumer()}})
}

func (m *model) adopt(o AdoptClaims) Code {
	if o.User == "" {
		return CodeInvalid
	}
	for _, uuid := range o.Consumers {
		if e, ok := m.expired[uuid]; ok && e.user == "" {
			e.user = o.User
			m.expired[uuid] = e
		}
		if old := m.consumers[uuid]; old != nil && old.user == "" {
			next := *old
			next.user, next.updated = o.User, m.at
			next.generation++
			m.consumers[uuid] = &next
		}
	}
	return 0
}

func (m *model) hasAdministrator() bool {
	for t := range m.tokens {
		if m.roles[t.user] == "admin" {
			return true
		}
	}
	return false
}

func (m *model) changeUser(op Op) Code {
	had, tokens, owners := m.hasAdministrator(), maps.Clone(m.tokens), map[string]bool{}
	for _, c := range m.consumers {
		owners[c.user] = true
	}
	code := m.writeUser(op)
	for t, hash := range tokens {
		if (owners[t.user] || m.rules >= RulesExpiredClaims) && m.tokens[t] != hash {
			m.revoked[t.user] = true
		}
	}
	if code == 0 && had && !m.hasAdministrator() {
		return CodeLastAdministrator
	}
	return code
}

func (m *model) writeUser(op Op) Code {
	switch o := op.(type) {
	case FoundUsers:
		if m.hasAdministrator() {
			return 0
		}
		if m.writeUser(o.Users[0]) == CodeInvalid || !m.hasAdministrator() {
			return CodeInvalid
		}
	case AddUser:
		if m.roles[o.Name] != "" {
			return CodeUserExists
		}
		m.roles[o.Name] = o.Roles[0]
		return m.writeUser(SetUserToken{o.Name, o.Token, o.Hash})
	case UpdateUser:
		if m.roles[o.Name] == "" {
			return CodeUserNotFound
		}
		if m.roles[o.Name] != o.Roles[0] {
			delete(m.operators, o.Name)
		}
		m.roles[o.Name] = o.Roles[0]
	case SetOperator:
		if m.roles[o.User] == "" {
			return CodeUserNotFound
		}
		m.operators[o.User] = o.Operator
	case AddUserToken:
		if _, exists := m.tokens[modelToken{o.User, o.Token}]; exists {
			return CodeUserExists
		}
		return m.writeUser(SetUserToken(o))
	case SetUserToken:
		key := modelToken{o.User, o.Token}
		_, exists := m.tokens[key]
		delete(m.tokens, key)
		switch {
		case m.roles[o.User] == "", !exists && o.Hash == TokenHash{}:
			return CodeUserNotFound
		case slices.Contains(slices.Collect(maps.Values(m.tokens)), o.Hash):
			return CodeInvalid
		case o.Hash != TokenHash{}:
			m.tokens[key] = o.Hash
		}
	case RemoveUser:
		owned := slices.DeleteFunc(slices.SortedFunc(maps.Keys(m.consumers), compareUUID), func(u UUID) bool { return m.consumers[u].user != o.Name })
		expired := slices.ContainsFunc(slices.Collect(maps.Values(m.expired)), func(e modelExpired) bool { return e.user == o.Name })
		if m.roles[o.Name] == "" && (!o.Release || len(owned) == 0 && !expired || !m.revoked[o.Name]) {
			return CodeUserNotFound
		}
		delete(m.roles, o.Name)
		delete(m.operators, o.Name)
		maps.DeleteFunc(m.tokens, func(t modelToken, _ TokenHash) bool { return t.user == o.Name })
		maps.DeleteFunc(m.expired, func(_ UUID, e modelExpired) bool { return o.Release && e.user == o.Name })
		if o.Release && len(owned) > 0 {
			return m.execute(Release{owned})
		}
	}
	return 0
}

func (m *model) usersContent() string { return formatUsers(m.roles, m.tokens) }

func usersContent(s *State) string {
	roles, tokens := map[string]string{}, map[modelToken]TokenHash{}
	for u := range s.Users() {
		roles[u.Name] = strings.Join(u.Roles, ",")
		for _, t := range u.Tokens {
			tokens[modelToken{u.Name, t.Name}] = t.Hash
		}
	}
	return formatUsers(roles, tokens)
}

func formatUsers(roles map[string]string, tokens map[modelToken]TokenHash) string {
	if len(roles) == 0 {
		return ""
	}
	return fmt.Sprintf("\nusers %v with tokens %x", roles, tokens)
}
