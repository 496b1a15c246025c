package setup

import (
	"context"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/certs"
	"github.com/treenode/treenode/transport/wire"
)

// An old copy of the CA directory looks the same whether the cluster was never founded, is unreachable, or
// is lost and had replaced its first tokens. So the founding tokens expire, and a later founding gets new
// ones. The record keeps the earlier tokens until a cluster shows which of them it has.

// setUpLifetime is how long the founding tokens last while a founder may be waiting with them. All
// founders need the same ones, because any of them may become the leader that stores them.
const setUpLifetime = 30 * 24 * time.Hour

// foundingExpired reports whether the founding tokens are too old to found a cluster at now.
func (c *Cluster) foundingExpired(now time.Time) bool {
	made := c.FoundingRenewed
	if made.IsZero() {
		ca, _ := certs.LoadAuthority(c.apiCA) // validated when the record was made or opened
		made = ca.Ends().Add(-caLifetime)
	}
	invited := 0
	for _, n := range c.Nodes {
		if !c.Machines[n.Name].Invited.Before(made) {
			invited++
		}
	}
	lifetime := JoinTokenLifetime
	if partlyInvited := invited > 0 && invited < len(c.Nodes); partlyInvited || c.found.waiting {
		lifetime = setUpLifetime
	}
	return now.Sub(made).Abs() > lifetime // a clock that was ahead must not prolong it
}

// renewFounding makes new founding tokens. own is the user's login, or zero.
func (c *Cluster) renewFounding(own login.Login, now time.Time) {
	first, _ := c.readAdminLogin() // a second administrator's copy has none
	admin := usertoken.New()
	for _, token := range []string{first.Token, own.Token, admin} {
		if token != "" && !slices.Contains(c.AdminTokens, token) {
			c.AdminTokens = append(c.AdminTokens, token)
		}
	}
	for _, n := range c.Nodes {
		m := c.Machines[n.Name]
		m.PendingToken = usertoken.New()
		c.Machines[n.Name] = m
	}
	c.setFounders(founding.Admin(c.Admin, admin), c.Nodes)
	c.FoundingRenewed = now
}

// RenewedLogin returns the administrator's login to the cluster that the record would found, unless that
// has the tokens of "treenode init".
func (c *Cluster) RenewedLogin() (l login.Login, renewed bool) {
	if len(c.Founding) == 0 || len(c.AdminTokens) == 0 {
		return l, false
	}
	l = c.AdminLogin()
	l.Token = c.AdminTokens[len(c.AdminTokens)-1]
	return l, true
}

// settleAdminToken finds out which of AdminTokens the cluster at endpoints accepts. It forgets them only
// once the logins have that token, or the cluster has rejected all.
func (c *Cluster) settleAdminToken(ctx context.Context, own login.Login, endpoints []string) error {
	rejected := 0
	for _, token := range slices.Backward(c.AdminTokens) {
		attempt, cancel := context.WithTimeout(ctx, optionalCallTimeout)
		err := checkLogin(attempt, login.Login{Endpoints: endpoints, CA: c.CA(), Token: token})
		cancel()
		if err == nil {
			return c.useAdminToken(own, token)
		}
		if client.CodeOf(err) == wire.CodeUnauthenticated {
			rejected++
		}
	}
	if rejected == len(c.AdminTokens) {
		c.AdminTokens = nil
	}
	return nil
}

// useAdminToken puts token in place of any of AdminTokens, in the AdminLoginFile and in the user's login.
func (c *Cluster) useAdminToken(own login.Login, token string) error {
	if first, err := c.readAdminLogin(); err == nil && slices.Contains(c.AdminTokens, first.Token) {
		first.Token = token
		if err := c.writeAdminLogin(first); err != nil {
			return err
		}
	}
	if slices.Contains(c.AdminTokens, own.Token) {
		next := own
		next.Token = token
		if err := next.Replace(own); err != nil {
			return err
		}
	}
	c.AdminTokens = nil
	return nil
}
