package fsm

import (
	"fmt"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file has the records of version snapshotGaps with which a leader judges the log's time. They are not
// in digests: a node that started from a snapshot of an earlier level lacks some.

// hasTimeMarks reports whether a snapshot of the view has resumes or grace periods.
func (v *View) hasTimeMarks() bool {
	return v.Tree.Rules() >= tree.RulesSixth && len(v.resumes)+len(v.graces) > 0
}

// timeMarks writes the view's resumes and grace periods, if its level allows that.
func (w *recordWriter) timeMarks(v *View) {
	if v.hasTimeMarks() {
		putAll(w, recordResume, slices.Values(v.resumes), (*codec).resume)
		putAll(w, recordGrace, slices.Values(v.graces), (*codec).grace)
	}
}

func (r *recordReader) addResume(v *View) error {
	var next resume
	if err := decode(r, recordResume, &next, (*codec).resume); err != nil {
		return err
	}
	if len(v.resumes) == maxResumes {
		return fmt.Errorf("the time has resumed more than %d times", maxResumes)
	}
	v.resumes = append(v.resumes, next)
	return nil
}

func (r *recordReader) addGrace(v *View) error {
	var next grace
	if err := decode(r, recordGrace, &next, (*codec).grace); err != nil {
		return err
	}
	v.graces = append(v.graces, next)
	return nil
}

func (c *codec) resume(r *resume) {
	c.time(&r.at)
	c.time(&r.step)
	c.time(&r.since)
	c.uint64(&r.revision)
	c.bool(&r.confirmed)
}

func (c *codec) grace(g *grace) {
	c.time(&g.from)
	c.time(&g.until)
	c.uint64(&g.revision)
}
