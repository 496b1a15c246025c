package statictoken

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/treenode/treenode/transport/auth"
)

// Entry is one record of a token file.
type Entry struct {
	ID      string   `yaml:"id"`
	Hash    string   `yaml:"hash"`
	User    string   `yaml:"user"`
	Project string   `yaml:"project,omitempty"`
	Roles   []string `yaml:"roles"`
	// System makes the roles system-scoped. Project must then be empty.
	System  bool       `yaml:"system,omitempty"`
	Expires *time.Time `yaml:"expires,omitempty"`
}

// entry is a validated Entry.
type entry struct {
	identity auth.Identity
	hash     argon2Hash
	expires  time.Time // zero for never
}

const (
	prefix = "tn_"
	idSize = 12
)

// New generates a token and its entry. The caller must fill in the user, scope and roles.
func New() (token string, e Entry) {
	id := strings.ToLower(rand.Text())[:idSize]
	token = prefix + id + "_" + strings.ToLower(rand.Text())
	return token, Entry{ID: id, Hash: hash(token)}
}

// Of returns an entry for an existing token.
func Of(token string) (Entry, error) {
	id, ok := parseID(token)
	if !ok {
		return Entry{}, errors.New("a token must have the form tn_ID_SECRET, with a secret of at least 20 characters")
	}
	return Entry{ID: id, Hash: hash(token)}, nil
}

// parseID returns the ID part of token, and whether the token is well-formed.
func parseID(token string) (string, bool) {
	rest, ok := strings.CutPrefix(token, prefix)
	id, secret, cut := strings.Cut(rest, "_")
	return id, ok && cut && id != "" && len(secret) >= 20 && auth.Plausible(token)
}

// Check validates the entry. The error names the invalid field.
func (e Entry) Check() error {
	_, err := e.validate()
	return err
}

func (e Entry) validate() (*entry, error) {
	switch {
	case e.ID == "" || strings.ContainsAny(e.ID, "_ "):
		return nil, errors.New("id: required, and must not contain spaces or underscores")
	case e.User == "":
		return nil, errors.New("user: required")
	case len(e.Roles) == 0:
		return nil, errors.New("roles: at least one is required")
	case e.System == (e.Project != ""):
		return nil, errors.New("project: set either project or system: true")
	}
	h, err := parseHash(e.Hash)
	if err != nil {
		return nil, fmt.Errorf("hash: %w", err)
	}
	validated := &entry{hash: h, identity: auth.Identity{
		User: e.User, Project: e.Project, Roles: e.Roles, System: e.System, Method: "token",
	}}
	if e.Expires != nil {
		validated.expires = *e.Expires
	}
	return validated, nil
}
