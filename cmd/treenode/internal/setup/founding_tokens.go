package setup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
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
// ones. The directory keeps the earlier tokens until a cluster shows which of them it has.

// setUpLifetime is how long the founding tokens last while a founder may be waiting with them. All
// founders need the same ones, because any of them may become the leader that stores them.
const setUpLifetime = 30 * 24 * time.Hour

// foundingExpired reports whether the founding tokens are too old to found a cluster at now.
func (c *Cluster) foundingExpired(now time.Time) bool {
	if !c.FoundingExpires {
		return false
	}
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

// formerLoginFile names the nth login that a renewal has replaced, counted from 1. These are not part of the
// record, because earlier versions drop the fields that they don't know.
func formerLoginFile(n int) string { return fmt.Sprintf("former-%d.login", n) }

// formerLogins returns the logins that renewals have replaced, oldest first.
func (c *Cluster) formerLogins() (logins []login.Login) {
	for {
		l, err := c.readLogin(formerLoginFile(len(logins) + 1))
		if err != nil {
			return logins
		}
		logins = append(logins, l)
	}
}

func containsToken(logins []login.Login, token string) bool {
	return slices.ContainsFunc(logins, func(l login.Login) bool { return l.Token == token })
}

// renewFounding stores new founding tokens, if they have expired at now. own is the user's login, or zero.
func (c *Cluster) renewFounding(own login.Login, now time.Time) error {
	first, _ := c.readAdminLogin() // a second administrator's copy has none
	former := c.formerLogins()
	interrupted := containsToken(former, first.Token) // the AdminLoginFile is written last
	if !interrupted && !c.foundingExpired(now) {
		return nil
	}
	for _, l := range []login.Login{first, own} {
		if l.Token == "" || containsToken(former, l.Token) {
			continue
		}
		former = append(former, l)
		if err := c.writeLogin(formerLoginFile(len(former)), l); err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		m := c.Machines[n.Name]
		m.PendingToken = usertoken.New()
		c.Machines[n.Name] = m
	}
	c.adminToken = usertoken.New()
	c.setFounders(founding.Admin(c.Admin, c.adminToken), c.Nodes)
	c.FoundingRenewed = now
	if err := c.Save(); err != nil {
		return err
	}
	next := c.AdminLogin()
	next.Endpoints = c.UpdatedEndpoints(first.Endpoints)
	return c.writeAdminLogin(next)
}

// RenewedLogin returns the administrator's login to the cluster that the record would found, unless that
// has the tokens of "treenode init".
func (c *Cluster) RenewedLogin() (l login.Login, renewed bool) {
	l, _ = c.readAdminLogin() // a second administrator's copy has none
	return l, !c.FoundingRenewed.IsZero() && c.isFoundingToken(l.Token)
}

// settleAdminToken undoes the renewals in the logins if the cluster at endpoints accepts a former token. It
// removes the former logins only then, or once the cluster has rejected all of them.
func (c *Cluster) settleAdminToken(ctx context.Context, own login.Login, endpoints []string) error {
	former := c.formerLogins()
	for _, l := range former {
		l.Endpoints = endpoints
		attempt, cancel := context.WithTimeout(ctx, optionalCallTimeout)
		err := checkLogin(attempt, l)
		cancel()
		if client.CodeOf(err) == wire.CodeUnauthenticated {
			continue
		}
		if err != nil {
			return nil //nolint:nilerr // left to the next invitation
		}
		if err := c.useAdminToken(own, l.Token); err != nil {
			return err
		}
		break
	}
	for n := len(former); n > 0; n-- {
		if err := os.Remove(filepath.Join(c.dir, formerLoginFile(n))); err != nil {
			return err
		}
	}
	return nil
}

// useAdminToken puts token into the AdminLoginFile, and into the user's login if that has a founding token.
func (c *Cluster) useAdminToken(own login.Login, token string) error {
	first, err := c.readAdminLogin()
	hasAdminLogin := err == nil
	if own.Token != "" && containsToken(append(c.formerLogins(), first), own.Token) {
		next := own
		next.Token = token
		if err := next.Replace(own); err != nil {
			return err
		}
	}
	if !hasAdminLogin {
		return nil
	}
	first.Token = token
	return c.writeAdminLogin(first)
}
