package tree

import "slices"

// This file has the operation that frees a leftover, and the checks that keep other operations from doing so.

// ReleaseClean is like Release, but frees what the consumers have, whatever its inventory needs after a use. It also
// releases leftovers. No confined caller may send it.
type ReleaseClean Release

// Kind implements Op.
func (ReleaseClean) Kind() string { return "release_clean" }

func (ReleaseClean) action() string { return writeConsumers }

func (o ReleaseClean) targets(visit visitor) { Release(o).targets(visit) }

func (o ReleaseClean) summary() string { return Release(o).summary() }

func (o ReleaseClean) apply(d *draft) error { return Release(o).release(d, true) }

// needsCleaning reports whether c has something that needs cleaning. The end of a rest does not free that, even if its
// inventory has changed meanwhile.
func (t *tables) needsCleaning(c *consumer) bool {
	return slices.ContainsFunc(c.allocations, func(a allocation) bool { return t.record(a.provider).afterUseOf(a.class) == afterUseClean })
}

// checkNoLeftover rejects an operation that names a leftover.
func (t *tables) checkNoLeftover(op Op, code Code) (err error) {
	op.targets(func(target Target) {
		if target.Noun != ConsumerTarget || err != nil {
			return
		}
		if c, _ := t.consumer(target.Ref.UUID); t.isLeftover(c) {
			err = t.leftoverError(code, target.Ref.UUID, c)
		}
	})
	return err
}

func (t *tables) leftoverError(code Code, uuid UUID, c *consumer) *Error {
	e := reject(code, "%s", t.describeLeftover(uuid, c))
	e.Consumer = uuid.String()
	return e
}

// describeLeftover says what a leftover has, and how to free it.
func (t *tables) describeLeftover(uuid UUID, c *consumer) string {
	what := "an id" // between the operations of a split, it has no allocations
	if len(c.allocations) > 0 {
		a := c.allocations[0]
		what = formatMessage("%s of provider %s", t.classes.name(a.class), t.record(a.provider).name)
	}
	return formatMessage("%s is %s; an operator can free it with \"treenode claim release --clean %s\"", what, t.afterUseState(uuid, c), uuid)
}

// checkStopped rejects a plan that takes a dirty thing over while the job that has left it may still run.
func (d *draft) checkStopped(plan *claimPlan) error {
	if len(d.stopping) == 0 {
		return nil
	}
	for _, c := range plan.consumers {
		if !d.isDirty(c.old) {
			continue
		}
		hasLeftIt := func(j StoppingJob) bool {
			prefix := prefixOf(j.Consumer, "")
			return slices.Equal(prefix[:consumerMarkBytes], c.uuid[:consumerMarkBytes])
		}
		if slices.ContainsFunc(d.stopping, func(r StoppingJobs) bool { return slices.ContainsFunc(r.Jobs, hasLeftIt) }) {
			e := reject(CodeConflict, "the job that has left %s is still stopping; try again", c.uuid)
			e.Consumer = c.uuid.String()
			return e
		}
	}
	return nil
}
