package remote

import (
	"path/filepath"
	"slices"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/internal/memberfile"
)

// KeepsState is the annotation of a command that runs as a service. It stores the members' addresses in the
// directory that systemd names in $STATE_DIRECTORY.
const KeepsState = "keeps-state"

// Nodes returns one address for each node, as far as earlier commands have learned them. Otherwise it returns
// the endpoints.
func (t Target) Nodes() []string {
	nodes, _ := savedNodes(t.memberCache, t.Endpoints)
	return nodes
}

// Nodes is like Target.Nodes.
func (c *Conn) Nodes() []string {
	nodes, _ := savedNodes(c.target.memberCache, c.Addresses)
	return nodes
}

// CurrentAddresses returns Addresses without those that are known to belong to no member.
func (c *Conn) CurrentAddresses() []string {
	_, former := savedNodes(c.target.memberCache, c.Addresses)
	return slices.DeleteFunc(slices.Clone(c.Addresses), func(e string) bool { return slices.Contains(former, e) })
}

// KnownEndpoints returns the nodes that commands have learned with a stored login, and then its other endpoints.
func KnownEndpoints(l login.Login) []string {
	return slices.Concat(savedNodes(loginDir(), l.Endpoints))
}

// ForgetMembers discards what commands have learned with a stored login.
func ForgetMembers(l login.Login) error {
	return memberfile.Remove(memberfile.Path(loginDir(), l.Endpoints))
}

// loginDir returns the directory of the stored logins, or "" if the user has none.
func loginDir() string {
	path, _ := login.Path()
	dir, _ := filepath.Split(path)
	return dir
}

// savedNodes calls memberfile.State.Nodes for the cache in dir, which may be empty.
func savedNodes(dir string, endpoints []string) (nodes, others []string) {
	if dir == "" {
		return endpoints, nil
	}
	return memberfile.Load(memberfile.Path(dir, endpoints)).Nodes(endpoints)
}
