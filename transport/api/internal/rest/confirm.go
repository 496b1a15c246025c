package rest

import (
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/apierr"
)

// A rejection is final, so it must be as true as a linearizable read. This node's own state may be enough to let a
// request go on, but never to reject it.

// CatchUp returns the current state. It returns an error that invites a retry if the caller's project or roles have
// changed since the request was authorized. A revoked token is no error, because it may still renew its jobs.
func (c *Call) CatchUp() (*fsm.View, error) {
	c.HandOver()
	view, err := c.Node.Read(c.Context(), cluster.Linearizable, 0)
	if err != nil {
		return nil, err
	}
	if changed := view.Tree.CheckCaller(c.Caller()); changed != nil && changed.Code == tree.CodeAccountChanged {
		return nil, apierr.FromTree(changed)
	}
	return view, nil
}

// Check calls check with this node's state. If that fails, the result is that of a second call with the current state.
func (c *Call) Check(check func(*fsm.View) error) error {
	view, err := c.Node.Read(c.Context(), cluster.Stale, 0)
	if err != nil || check(view) == nil {
		return err
	}
	view, err = c.CatchUp()
	if err != nil {
		return err
	}
	return check(view)
}
