package setup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/usertoken"
)

// Stage is how far a cluster has come since "treenode init".
type Stage int

const (
	// StageUnfounded means that a node has yet to be invited, or is waiting for the others.
	StageUnfounded Stage = iota
	// StageUnknown means that all nodes were invited and none responds. They may have founded the cluster.
	StageUnknown
	// StageFounded means that the cluster runs, or has run.
	StageFounded
)

// Survey learns the cluster's members if it responds, and returns its stage. r needs no Name.
func (c *Cluster) Survey(ctx context.Context, r InviteRequest) (Stage, error) {
	found, _, err := c.learn(ctx, r)
	allInvited := !slices.ContainsFunc(c.Nodes, func(n Node) bool { return c.Machines[n.Name].Invited.IsZero() })
	switch {
	case err != nil:
		return StageUnknown, err
	case found.exists(), len(c.Founding) == 0:
		return StageFounded, nil
	case allInvited && !found.waiting:
		return StageUnknown, nil
	}
	return StageUnfounded, nil
}

// Correct replaces the nodes and the administrator's name of a cluster that has not been founded yet, and
// saves it. The CAs and the tokens stay, so a machine that is already waiting needs only a new invitation. It
// returns the machines that were invited and are no longer nodes. Their peer certificates are revoked.
func (c *Cluster) Correct(admin string, nodes []Node) (dropped []string, err error) {
	if err := checkNodes(nodes); err != nil {
		return nil, err
	}
	for _, n := range c.Nodes {
		if _, stays := findNode(nodes, n.Name); stays {
			continue
		}
		if !c.Machines[n.Name].Invited.IsZero() {
			dropped = append(dropped, n.Name)
		}
		if err := c.revokeCertificates(n.Name); err != nil {
			return nil, err
		}
		delete(c.Machines, n.Name)
	}
	first := c.Founding[0]
	first.Name = admin
	c.setFounders(first, nodes)
	kept, err := c.readAdminLogin()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := c.Save(); err != nil {
		return nil, err
	}
	next := c.AdminLogin()
	next.Token = cmp.Or(next.Token, kept.Token)
	if next.Token == "" { // a second administrator's copy has no login
		return dropped, nil
	}
	return dropped, c.writeAdminLogin(next)
}

// setFounders records the administrator and the nodes that the cluster starts with. A node that has no
// agent's token gets one.
func (c *Cluster) setFounders(admin founding.Credential, nodes []Node) {
	c.Admin, c.Nodes = admin.Name, nodes
	c.Founding = []founding.Credential{admin}
	for _, n := range nodes {
		m := c.Machines[n.Name]
		if m.AgentToken == "" {
			m.AgentToken = usertoken.New()
		}
		c.Machines[n.Name] = m
		c.Founding = append(c.Founding, founding.Agent(n.Name, cmp.Or(m.PendingToken, m.AgentToken)))
	}
}
