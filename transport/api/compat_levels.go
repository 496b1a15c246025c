package api

import (
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// The files compat_*.go serve old members and clients. Each is named after the format level that these lack.
// This file finds out which level the cluster has reached.

// upgraded reports whether all members support format level 8. The response "no" is linearizable, so a
// retry never gets it after an earlier attempt got "yes".
func (c *call) upgraded() (bool, error) { return c.usesRules(tree.RulesFourth) }

// usesRules is like upgraded for the format level that introduced the given rules.
func (c *call) usesRules(rules tree.Rules) (bool, error) {
	view, err := c.viewForRules(rules)
	if err != nil {
		return false, err
	}
	return view.Tree.Rules() >= rules, nil
}

// viewForRules returns a state that lacks the given rules only if the cluster does. The node's own state is
// not enough, because a node that is behind or replays its log may not have reached the switch.
func (c *call) viewForRules(rules tree.Rules) (*fsm.View, error) {
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil || view.Tree.Rules() >= rules {
		return view, err
	}
	return c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
}
