package usercmd

import (
	"context"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

// membersTimeout is enough for a node to give up on members that are down.
const membersTimeout = 5 * time.Second

// nodesBehindLoopback returns the nodes' own addresses if the session reaches them only through loopback, as with a
// forwarded port. A login line keeps the loopback address too, because other users of this machine may have no other.
func nodesBehindLoopback(ctx context.Context, s *session.Session) (nodes []string) {
	if slices.ContainsFunc(s.Addresses, isRemote) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	cluster, _ := s.Members(ctx) // must not prevent finishing a change that has replaced the caller's token
	for _, m := range cluster.Members {
		if strings.HasPrefix(m.API, "https://") && isRemote(m.API) { // a login sends no token to other machines without TLS
			nodes = append(nodes, m.API)
		}
	}
	return nodes
}

// isRemote reports whether endpoint, a URL or host:port, is not on loopback.
func isRemote(endpoint string) bool {
	if !strings.Contains(endpoint, "://") {
		endpoint = "//" + endpoint
	}
	u, err := url.Parse(endpoint)
	return err == nil && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
}
