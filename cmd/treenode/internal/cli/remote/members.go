package remote

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"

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

// CurrentEndpoints is like KnownEndpoints, without the addresses that belong to no member.
func CurrentEndpoints(l login.Login) []string {
	nodes, _ := savedNodes(loginDir(), l.Endpoints)
	return nodes
}

// OtherClusterWarning warns once that a client stays with its saved cluster.
type OtherClusterWarning struct {
	Out      io.Writer
	ForLogin bool // false for an agent
	saved    atomic.Pointer[string]
}

// Report is the function for client.WithOtherClusterReport.
func (w *OtherClusterWarning) Report(endpoint, saved string) {
	if w.saved.Swap(&saved) != nil {
		return
	}
	remedy := ""
	if w.ForLogin {
		remedy = ` Logging in again switches to the other one. To drop the address, name your nodes with "treenode login --set-endpoints".`
	}
	fmt.Fprintf(w.Out, "warning: another cluster responds at %s. Staying with cluster %s, which still runs.%s\n", endpoint, saved, remedy)
}

// Avoids reports whether the connection has chosen to stay with another cluster than the given one.
func (c *Conn) Avoids(cluster string) bool {
	saved := c.warning.saved.Load()
	return saved != nil && *saved != cluster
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
	return savedState(dir, endpoints).Nodes(endpoints)
}

func savedState(dir string, endpoints []string) memberfile.State {
	if dir == "" {
		return memberfile.State{}
	}
	return memberfile.Load(memberfile.Path(dir, endpoints))
}
