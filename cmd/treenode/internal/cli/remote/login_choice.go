package remote

import (
	"context"
	"slices"
	"strings"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/internal/memberfile"
)

type machineClusterKey struct{}

// WithMachineCluster makes a command with the returned context prefer the login to that cluster.
func WithMachineCluster(ctx context.Context, c devicelock.Cluster) context.Context {
	return context.WithValue(ctx, machineClusterKey{}, c)
}

// MachineCluster describes the connection's cluster for WithMachineCluster.
func (c *Conn) MachineCluster() (devicelock.Cluster, error) {
	l, err := c.Login("", "")
	return devicelock.Cluster{Endpoints: l.Endpoints, CAs: memberfile.Fingerprints(l.CA)}, err
}

// chooseLogin returns the stored login for a command. That is the latest one, unless another fits the
// given endpoints better, or the cluster of WithMachineCluster.
func (t Target) chooseLogin(ctx context.Context, s *Settings) (login.Login, error) {
	var fit func(login.Login) int
	if s.endpointGiven() {
		fit = t.fit
	} else if ctx != nil {
		if c, ok := ctx.Value(machineClusterKey{}).(devicelock.Cluster); ok {
			fit = func(l login.Login) int { return fitToCluster(l, c) }
		}
	}
	if fit != nil {
		all, err := s.loadLogins()
		if len(all) > 0 {
			// Of several that fit equally, MaxFunc returns the first.
			if best := slices.MaxFunc(all, func(a, b login.Login) int { return fit(a) - fit(b) }); fit(best) > 0 {
				return best, nil
			}
		}
		if err != nil && !s.endpointGiven() { // the unreadable login may be the right one
			return login.Login{}, err
		}
	}
	return login.LoadFrom(s.loginPath)
}

// fit is 0 if the target may not get a login's token, and highest if the login has one of its endpoints.
func (t Target) fit(l login.Login) int {
	t.TLS = t.TLS.Clone()
	switch err := t.applyLogin(l); {
	case err != nil || t.storedToken == "":
		return 0
	case sharesEndpoint(l.Endpoints, t.Endpoints):
		return 2
	}
	return 1
}

// fitToCluster is 0 if a login has nothing in common with a cluster. The CA counts more than an endpoint,
// because a new cluster may have the addresses of an old one.
func fitToCluster(l login.Login, c devicelock.Cluster) (fit int) {
	if c.Trusts(l.CA) {
		fit += 2
	}
	if sharesEndpoint(l.Endpoints, c.Endpoints) {
		fit++
	}
	return fit
}

func sharesEndpoint(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return bareEndpoint(x) == bareEndpoint(y) })
	})
}

func bareEndpoint(e string) string { return strings.TrimRight(strings.TrimPrefix(e, "https://"), "/") }

// StoredLogin returns the stored login whose token the connection sends, if it uses one.
func (c *Conn) StoredLogin() (login.Login, bool) { return c.target.login, c.UsesLogin() }
