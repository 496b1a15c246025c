package login

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/memberfile"
	"github.com/treenode/treenode/internal/reread"
)

// newStoredClient returns a client for the latest stored login. With follow, it follows changes of that login.
func newStoredClient(follow bool, options []client.Option) (*client.Client, error) {
	path, _ := Path() // without a path, no login is found
	first, err := read(path)
	if err != nil {
		return nil, err
	}
	if err := first.checkEndpointsVariable(filepath.Dir(path)); err != nil {
		return nil, err
	}
	own := []client.Option{
		client.WithMemberCache(filepath.Dir(path)),
		client.WithMemberSource(memberfile.FromAgent(os.Getenv("TREENODE_RUN_DIR"), first.CA, first.Endpoints)),
	}
	if follow {
		last := first
		current := reread.Value(first, func() (Login, error) {
			all, _ := LoadAllFrom(path) // an unreadable login is not followed
			last = last.Successor(all)
			return last, nil
		})
		own = append(own,
			client.WithTokenSource(func(context.Context) (string, error) { return current().Token, nil }),
			client.WithEndpointSource(func() []string { return withHTTPS(current().Endpoints) }))
	}
	return first.NewClient(append(own, options...)...)
}

// Successor returns the first of stored that is a login of the same user to the same cluster, or else l. The token
// of any other login would be useless in place of l's, or must not be sent to l's cluster.
func (l Login) Successor(stored []Login) Login {
	if i := slices.IndexFunc(stored, l.isReplacedBy); i >= 0 {
		return stored[i]
	}
	return l
}

func (l Login) isReplacedBy(next Login) bool {
	switch {
	case next.User != l.User || next.CA != l.CA:
		return false
	case next.CA == "": // only the endpoints identify the cluster
		return !slices.ContainsFunc(l.Endpoints, func(e string) bool { return !slices.Contains(next.Endpoints, e) })
	}
	// An organisation may use one CA for many clusters, but "treenode init" makes one for each.
	return next.SameCluster(l) || next.Token == l.Token || founding.HasInitAuthority(next.CA)
}
