package submit

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/sweep"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// This file decides the environment of a retry. A retry gets the present environment, except for the variables that differ
// between the first attempts of a name. These variables distinguish the jobs of a loop, so each job keeps its own values.
// Jobs without a name are compared with the others that are retried with them.

// retryEnvironment has the environments of the jobs that one command retries.
type retryEnvironment struct {
	// common has the settings that all jobs get. own has each job's additional settings, by the ID of the old job.
	common []string
	own    map[string][]string

	// These sets of variables are for the messages. restored has the variables that keep their earlier values. unrestorable has
	// the variables that should keep their values but are secret. Of the first attempts' other variables, lost has those that
	// are now unset, and changed has those that now have another value.
	restored, unrestorable, lost, changed nameSet
	// unknown has the IDs of the jobs that may have had values of their own, which their orders have not kept.
	unknown []string
}

// restoreEnvironment sets the environments of the new jobs, and says how they differ from the present and the earlier
// environments. jobs are the records that Refs select.
func (r *Retry) restoreEnvironment(ctx context.Context, jobs []wire.Job) error {
	others, err := r.otherAttempts(ctx, jobs)
	if err != nil {
		return err
	}
	r.environment = newRetryEnvironment(r.old, others, r.caller.Env, new(waiter.VariableReader).Read)
	r.Env = dispatch.Convert[[]byte](r.environment.common)
	for _, o := range r.old {
		first := o.FirstAttemptEnvironment()
		if first == nil || r.Files[first.File] != nil {
			continue
		}
		if content, err := o.ReadFile(first.File); err == nil { // otherwise the first attempt's values stay unknown
			r.AddFile(content)
		}
	}
	r.notices = append(r.notices, r.environment.messages(r.old)...)
	return nil
}

// otherAttempts returns the orders of the jobs that count under the names of the old jobs, and are not retried now.
func (r *Retry) otherAttempts(ctx context.Context, jobs []wire.Job) (others []*waiter.Order, _ error) {
	names, seen := map[string]bool{}, map[string]bool{}
	for _, o := range r.old {
		seen[o.Job.ID] = true
		if o.Request.Name != "" {
			names[o.Request.Name] = true
		}
	}
	selection := r.caller.OwnJobs
	selection.Jobs = slices.DeleteFunc(slices.Sorted(maps.Keys(names)), func(name string) bool { return slices.Contains(r.Refs, name) })
	if len(selection.Jobs) > 0 {
		list, err := r.caller.Client.Jobs(ctx, wire.JobQuery{JobSelection: selection})
		if err != nil {
			return nil, err
		}
		jobs = slices.Concat(jobs, list.Jobs)
	}
	orders := r.caller.Orders()
	for i := range jobs {
		j := &jobs[i]
		if seen[j.ID] || !names[j.Name] || !j.Counts() {
			continue
		}
		seen[j.ID] = true
		if o := orders.Find(j); o != nil && !o.Withdrawn {
			others = append(others, o)
		}
	}
	return others, nil
}

// addRetry adds the order that replaces an old one, with its own variables.
func (r *Retry) addRetry(o, old *waiter.Order) {
	own := r.environment.own[old.Job.ID]
	r.add(o, string(o.Job.Log), slices.Concat(r.environment.common, own))
	o.Job.Env = slices.Concat(dispatch.Convert[[]byte](own), o.Job.Env)
	o.FirstEnvironment = old.FirstAttemptEnvironment()
}

// readVariables is waiter.VariableReader.Read.
type readVariables func(*waiter.Order, *waiter.Environment) waiter.Variables

// newRetryEnvironment returns the environments for retrying the old orders, given the other orders of their names and
// the present environment.
func newRetryEnvironment(old, others []*waiter.Order, env []string, read readVariables) *retryEnvironment {
	e := &retryEnvironment{own: map[string][]string{}, restored: nameSet{}, unrestorable: nameSet{}, lost: nameSet{}, changed: nameSet{}}
	groups := compareFirstAttempts(slices.Concat(old, others), read)
	for _, group := range groups {
		for name := range group.differing {
			if waiter.IsSecret(name) {
				e.unrestorable.add(name)
			} else {
				e.restored.add(name)
			}
		}
	}
	e.common = slices.DeleteFunc(slices.Clone(env), func(setting string) bool {
		name, _, _ := strings.Cut(setting, "=")
		return e.restored[name]
	})
	present, restored := waiter.VariablesOf(env), slices.Sorted(maps.Keys(e.restored))
	for _, o := range old {
		first, group := read(o, o.FirstAttemptEnvironment()), groups[o.Request.Name]
		for _, name := range restored {
			source := present
			if first != nil && group.differing[name] {
				source = first
			}
			if value, ok := source[name]; ok {
				e.own[o.Job.ID] = append(e.own[o.Job.ID], name+"="+value)
			}
		}
		if first != nil {
			e.noteChanges(first, present, group.differing)
			continue
		}
		if group.size > 1 {
			e.unknown = append(e.unknown, o.Job.ID)
		}
		for _, name := range o.Variables {
			if _, ok := present[name]; !ok && !incidentalVariable.MatchString(name) && !strings.HasPrefix(name, sweep.VariablePrefix) && name != jobscript.IndexVariable {
				e.lost.add(name)
			}
		}
	}
	return e
}

// noteChanges adds the variables in which a first attempt differs from the present environment, except the given ones.
func (e *retryEnvironment) noteChanges(first, present waiter.Variables, except nameSet) {
	for _, name := range differingVariables(first, present) {
		switch _, isSet := present[name]; {
		case except[name]:
		case isSet:
			e.changed.add(name)
		default:
			e.lost.add(name)
		}
	}
}

// attemptGroup describes the first attempts of one name.
type attemptGroup struct {
	size int
	// reference has the variables of one attempt. differing names the variables in which any other attempt differs from reference.
	reference waiter.Variables
	differing nameSet
}

// compareFirstAttempts returns the groups of the orders, by name.
func compareFirstAttempts(orders []*waiter.Order, read readVariables) map[string]*attemptGroup {
	groups := map[string]*attemptGroup{}
	for _, o := range orders {
		group := groups[o.Request.Name]
		if group == nil {
			group = &attemptGroup{differing: nameSet{}}
			groups[o.Request.Name] = group
		}
		group.size++
		switch first := read(o, o.FirstAttemptEnvironment()); {
		case first == nil:
		case group.reference == nil:
			group.reference = first
		default:
			group.differing.add(differingVariables(group.reference, first)...)
		}
	}
	return groups
}

// messages returns what the user should know of the environments. They name variables, and never show their values.
func (e *retryEnvironment) messages(old []*waiter.Order) (messages []string) {
	const remedy = "If that matters, cancel the new jobs, and "
	if len(e.restored) > 0 {
		messages = append(messages, fmt.Sprintf("the first attempts differ in %s, so each job keeps its own value", e.restored))
	}
	if len(e.unrestorable) > 0 {
		messages = append(messages, fmt.Sprintf("warning: the first attempts differ in %s, but such values may be secret and are not kept, so all jobs get the present ones. "+
			remedy+"retry each by its ID with its value", e.unrestorable))
	}
	if len(e.unknown) > 0 {
		messages = append(messages, fmt.Sprintf("warning: the values of the variables of %s are not kept, as after an earlier release, so these jobs get the present ones. "+
			remedy+"retry each by its ID with its values", phrase.SomeOf(e.unknown)))
	}
	var clauses []string
	if len(e.changed) > 0 {
		clauses = append(clauses, fmt.Sprintf("which changes %s", e.changed))
	}
	if len(e.lost) > 0 {
		clauses = append(clauses, fmt.Sprintf("which lacks %s", e.lost))
	}
	if change := e.movedProgram(old); change != "" {
		clauses = append(clauses, "in which "+change)
	}
	if len(clauses) > 0 {
		messages = append(messages, "warning: a retry gets your present environment, "+strings.Join(clauses, ", and ")+". "+remedy+"retry them with the earlier environment")
	}
	return messages
}

// movedProgram describes the first program whose path differs between a job's submission and its retry, or returns "". It
// also checks the Python that the submission's PATH finds now, which a job's script is likely to run.
func (e *retryEnvironment) movedProgram(orders []*waiter.Order) string {
	seen := map[string]bool{}
	for _, o := range orders {
		first := o.FirstAttemptNeeds()
		key := fmt.Sprint(first) // the jobs of a sweep have the same key
		if seen[key] {
			continue
		}
		seen[key] = true
		first.Programs = slices.Clone(first.Programs)
		first.Add("python3")
		env := slices.Concat(e.common, e.own[o.Job.ID])
		for _, p := range first.Programs {
			now := order.NeedsOf(string(p.Name), string(o.Job.Dir), env).Programs[0].Path
			if len(p.Path) > 0 && len(now) > 0 && !bytes.Equal(now, p.Path) {
				return fmt.Sprintf("%q is %s, not %s", p.Name, now, p.Path)
			}
		}
	}
	return ""
}
