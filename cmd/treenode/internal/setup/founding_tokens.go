package setup

import (
	"time"

	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/certs"
)

// An old copy of the CA directory looks the same whether the cluster was never founded, is unreachable, or
// is lost and had replaced its first tokens. So the founding tokens expire. Only "treenode init" makes new
// ones, because only the administrator knows which is the case.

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
		made = ca.Expiry().Add(-caLifetime)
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

// FoundingExpired reports whether only the age of its founding tokens keeps the record from founding a
// cluster. Call it after Survey or Invite.
func (c *Cluster) FoundingExpired() bool { return len(c.Founding) > 0 && c.foundingExpired(time.Now()) }

// RenewFounding replaces the founding tokens, in memory. Correct saves them.
func (c *Cluster) RenewFounding() {
	for _, n := range c.Nodes {
		m := c.Machines[n.Name]
		m.AgentToken, m.PendingToken = usertoken.New(), ""
		c.Machines[n.Name] = m
	}
	c.adminToken = usertoken.New()
	c.setFounders(founding.Admin(c.Admin, c.adminToken), c.Nodes)
	c.FoundingRenewed = time.Now().UTC()
}
