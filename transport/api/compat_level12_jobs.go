package api

import (
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file adapts or rejects requests about jobs while members before format level 12 are present. They lack
// numbered fields. Those before level 11 lack the records of jobs too.

// requireRecords rejects a request about jobs while old members are present. The code is the one with which those members
// respond, so that a client falls back at once, whichever member it reaches.
func (c *call) requireRecords(code wire.Code) error {
	upgraded, err := c.usesRules(tree.RulesSeventh)
	if err == nil && !upgraded {
		return reject(code, "", "the cluster keeps records of jobs once all its members use format level %d", fsm.LevelRecords)
	}
	return err
}

// requireFields is like requireRecords, for the numbered fields of jobs and their dismissal.
func (c *call) requireFields(code wire.Code) error {
	upgraded, err := c.usesRules(tree.RulesEighth)
	if err == nil && !upgraded {
		return reject(code, "", "jobs can be dismissed, and have numbered fields, once all members of the cluster use format level %d", fsm.LevelFields)
	}
	return err
}

// fitJobsToLevel rejects the operations on records that old members cannot read. The exception is tree.FieldRetryOf, which
// it removes instead, because those members ignore a request's retry_of there.
func (c *call) fitJobsToLevel(ops []tree.Op) error {
	for i, op := range ops {
		var err error
		switch op := op.(type) {
		case tree.SubmitJob:
			err = c.fitJobToLevel(&op.Job)
		case tree.StartJob:
			err = c.fitJobToLevel(&op.Job)
			ops[i] = op
		case tree.EndJob:
			err = c.fitJobToLevel(&op.Job)
			ops[i] = op
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *call) fitJobToLevel(j *tree.JobSpec) error {
	if err := c.requireRecords(wire.CodeInvalid); err != nil || j.Fields == "" {
		return err
	}
	if j.Fields.With(tree.FieldRetryOf, "") != "" {
		return c.requireFields(wire.CodeInvalid)
	}
	upgraded, err := c.usesRules(tree.RulesEighth)
	if !upgraded {
		j.Fields = ""
	}
	return err
}
