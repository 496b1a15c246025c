package compat

import (
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/apierr"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/wire"
)

// Upgraded reports whether all members support format level 8.
func Upgraded(c *rest.Call) (bool, error) { return UsesRules(c, tree.RulesFourth) }

// UsesRules is like Upgraded for the format level that introduced the given rules.
func UsesRules(c *rest.Call, rules tree.Rules) (bool, error) {
	view, err := ViewForRules(c, rules)
	if err != nil {
		return false, err
	}
	return view.Tree.Rules() >= rules, nil
}

// ViewForRules returns a state that lacks the given rules only if the cluster does. The node's own state is
// not enough, because a node that is behind or replays its log may not have reached the switch.
func ViewForRules(c *rest.Call, rules tree.Rules) (*fsm.View, error) {
	view, err := c.Node.Read(c.Context(), cluster.Stale, 0)
	if err != nil || view.Tree.Rules() >= rules {
		return view, err
	}
	return c.Node.Read(c.Context(), cluster.Linearizable, 0)
}

// RequireRecords rejects a request about jobs while old members are present. The code is the one with which those members
// respond, so that a client falls back at once, whichever member it reaches.
func RequireRecords(c *rest.Call, code wire.Code) error {
	upgraded, err := UsesRules(c, tree.RulesSeventh)
	if err == nil && !upgraded {
		return apierr.New(code, "", "the cluster keeps records of jobs once all its members use format level %d", fsm.LevelRecords)
	}
	return err
}

// RequireFields is like RequireRecords, for the numbered fields of jobs and their dismissal.
func RequireFields(c *rest.Call, code wire.Code) error {
	upgraded, err := UsesRules(c, tree.RulesEighth)
	if err == nil && !upgraded {
		return apierr.New(code, "", "jobs can be dismissed, and have numbered fields, once all members of the cluster use format level %d", fsm.LevelFields)
	}
	return err
}

// RequireJobRecords rejects a request that needs format level 9 while old members are present. The code is
// the one with which those members respond, so that a client falls back at once, whichever it reaches.
func RequireJobRecords(c *rest.Call) error {
	upgraded, err := UsesRules(c, tree.RulesFifth)
	if err == nil && !upgraded {
		return apierr.New(wire.CodeNotFound, "", "this route is available once all members of the cluster use format level %d", fsm.LevelLab)
	}
	return err
}
