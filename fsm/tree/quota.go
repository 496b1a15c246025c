package tree

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"
)

// quota holds a project's limits and its usage of the limited classes. It is immutable, and exists as
// long as it has at least one class.
type quota struct {
	project string
	classes []classQuota // by class
}

type classQuota struct {
	class       uint32
	limit, used int64 // used is derived from the consumers
}

func (q *quota) find(class uint32) (int, bool) {
	return slices.BinarySearchFunc(q.classes, class, func(c classQuota, class uint32) int { return cmp.Compare(c.class, class) })
}

// NoLimit is the SetLimit amount that removes a limit.
const NoLimit = -1

// SetLimit limits the total amount of a resource class that a project's consumers may hold. Existing
// claims are kept even if they exceed the new limit.
//
// A Claim that increases a project's usage of a class to above its limit is rejected with
// CodeLimitExceeded, unless the transaction has the BeyondLimits precondition. A Reshape is exempt,
// because it only moves allocations.
type SetLimit struct {
	Project string
	Class   string
	Amount  int64 // NoLimit for none
}

// Kind implements Op.
func (SetLimit) Kind() string { return "set_limit" }

func (SetLimit) action() string { return writeLimits }

func (o SetLimit) targets(visit visitor) {
	visit(Target{ProjectTarget, ByName(o.Project)})
	visit.class(o.Class)
}

func (o SetLimit) summary() string {
	if o.Amount == NoLimit {
		return "none of " + o.Class + " for project " + o.Project
	}
	return fmt.Sprintf("%d of %s for project %s", o.Amount, o.Class, o.Project)
}

func (o SetLimit) apply(d *draft) error {
	if err := checkLimit(o.Project, max(o.Amount, 0)); err != nil {
		return err
	}
	if o.Amount < NoLimit {
		return invalid("amount", "the limit is %d; it must be from 0 to %d", o.Amount, maxLimitAmount)
	}
	class, ok := d.classes.number(o.Class)
	if !ok {
		return classNotFound("resource_class", o.Class)
	}
	before := d.limitOf(o.Project, class)
	if before == o.Amount {
		return nil
	}
	if before == NoLimit && d.numLimits >= maxLimits {
		return invalid("project", "there are %d limits already, which is the most", d.numLimits)
	}
	if err := d.step("put limit"); err != nil {
		return err
	}
	d.setLimit(o.Project, class, o.Amount)
	d.limitLog = append(d.limitLog, write[limitKey, int64]{limitKey{o.Project, class}, amountOrNil(before), amountOrNil(o.Amount)})
	return nil
}

func checkLimit(project string, amount int64) *Error {
	switch {
	case project == "":
		return invalid("project", "a project is needed")
	case utf8.RuneCountInString(project) > maxOwnerLen || !utf8.ValidString(project) || strings.ContainsRune(project, 0):
		return invalid("project", "project must be valid UTF-8 without NUL, of at most %d characters", maxOwnerLen)
	case amount > maxLimitAmount:
		return invalid("amount", "the limit is %d; it must be from 0 to %d", amount, maxLimitAmount)
	}
	return nil
}

func amountOrNil(amount int64) *int64 {
	if amount == NoLimit {
		return nil
	}
	return &amount
}

type limitKey struct {
	project string
	class   uint32
}

// limitOf is the limit of a project's class, or NoLimit.
func (t *tables) limitOf(project string, class uint32) int64 {
	if q, limited := t.quotas.get(project); limited {
		if i, found := q.find(class); found {
			return q.classes[i].limit
		}
	}
	return NoLimit
}

// setLimit sets or removes a limit. amount must differ from the current limit.
func (t *tables) setLimit(project string, class uint32, amount int64) {
	next := &quota{project: project}
	if q, limited := t.quotas.get(project); limited {
		next.classes = slices.Clone(q.classes)
	}
	i, found := next.find(class)
	switch {
	case amount == NoLimit:
		next.classes = slices.Delete(next.classes, i, i+1)
		t.numLimits--
	case found:
		next.classes[i].limit = amount
	default:
		next.classes = slices.Insert(next.classes, i, classQuota{class, amount, t.projectUsage(project, class)})
		t.numLimits++
	}
	if len(next.classes) == 0 {
		t.quotas.delete(project)
	} else {
		t.quotas.set(project, next)
	}
}

// projectUsage returns the total amount of a class allocated to a project.
func (t *tables) projectUsage(project string, class uint32) (sum int64) {
	t.owners(&OwnerFilter{Projects: []string{project}}, func(_ ownerKey, h *holding) bool {
		if i, found := searchAmount(h.amounts, class); found {
			sum += h.amounts[i].amount
		}
		return true
	})
	return sum
}

// charge adds (sign 1) or subtracts (sign -1) a consumer's allocations in its project's quota.
func (t *tables) charge(c *consumer, sign int64) {
	if t.numLimits == 0 || c == nil {
		return
	}
	q, limited := t.quotas.get(c.owner.project)
	if !limited {
		return
	}
	next := &quota{q.project, slices.Clone(q.classes)}
	for _, a := range c.allocations {
		if i, found := next.find(a.class); found {
			next.classes[i].used += sign * a.amount
		}
	}
	t.quotas.set(q.project, next)
}

// demand is the change that a claim makes to a project's usage of its limited classes.
type demand struct {
	quota *quota
	delta []int64 // parallel to quota.classes
}

// checkLimits rejects a claim that increases a project's usage of a class to above its limit. It uses
// the net change, so one consumer may take what another of the same project releases.
func (d *draft) checkLimits(plan *claimPlan) error {
	if d.numLimits == 0 || d.ignoreLimits {
		return nil
	}
	var demands []demand
	var positions map[*quota]int // index into demands; nil for a single project
	add := func(c *consumer, sign int64) {
		if c == nil {
			return
		}
		at := len(demands) - 1
		if at < 0 || demands[at].quota.project != c.owner.project {
			q, limited := d.quotas.get(c.owner.project)
			if !limited {
				return
			}
			if len(demands) > 0 && positions == nil {
				positions = map[*quota]int{demands[0].quota: 0}
			}
			var known bool
			if at, known = positions[q]; !known {
				at = len(demands)
				demands = append(demands, demand{q, make([]int64, len(q.classes))})
				if positions != nil {
					positions[q] = at
				}
			}
		}
		for _, a := range c.allocations {
			if i, found := demands[at].quota.find(a.class); found {
				demands[at].delta[i] += sign * a.amount
			}
		}
	}
	for i := range plan.consumers {
		add(plan.consumers[i].old, -1)
		add(plan.consumers[i].next, 1)
	}
	for _, of := range demands {
		for i, more := range of.delta {
			if c := of.quota.classes[i]; more > 0 && c.used+more > c.limit {
				return d.beyondLimit(plan, of.quota.project, c, more)
			}
		}
	}
	return nil
}

func (d *draft) beyondLimit(plan *claimPlan, project string, c classQuota, more int64) *Error {
	class := d.classes.name(c.class)
	e := (&BeyondLimit{Project: project, Class: class, Limit: c.limit, Used: c.used, More: more}).toError()
	for i := range plan.consumers {
		next := plan.consumers[i].next
		if next == nil || next.owner.project != project {
			continue
		}
		if j := slices.IndexFunc(next.allocations, func(a allocation) bool { return a.class == c.class }); j >= 0 {
			return e.withField(allocationField(i, j, class))
		}
	}
	return e
}

// BeyondLimit describes the limit that a claim would exceed (CodeLimitExceeded).
type BeyondLimit struct {
	Project string `json:"Project"`
	Class   string `json:"Class"`
	Limit   int64  `json:"Limit"`
	// Used is what the project held, and More what the claim would have added.
	Used int64 `json:"Used"`
	More int64 `json:"More"`
	// User is set in place of Project for a user's limit. With DurationClass, the numbers are seconds:
	// Used since the claim's start, and More from now on.
	User string `json:"User,omitzero"`
}

func (b *BeyondLimit) toError() *Error {
	e := reject(CodeLimitExceeded, "project %s holds %d of %s and may hold %d; %d more were claimed", b.Project, b.Used, b.Class, b.Limit, b.More)
	e.Limit = b
	return e
}

// CheckProjectLimit returns the error that a claim would get for adding more of a class to the project's usage, or
// nil if that is within the limit.
func (s *State) CheckProjectLimit(project, class string, more int64) *Error {
	if s.numLimits == 0 {
		return nil
	}
	number, _ := s.classes.number(class)
	q, limited := s.quotas.get(project)
	if !limited {
		return nil
	}
	i, found := q.find(number)
	if !found || q.classes[i].used+more <= q.classes[i].limit {
		return nil
	}
	return (&BeyondLimit{Project: project, Class: class, Limit: q.classes[i].limit, Used: q.classes[i].used, More: more}).toError()
}

// Limit is the maximum amount of a resource class that a project may hold.
type Limit struct {
	Project string
	Class   string
	Amount  int64
	Used    int64 // what its consumers hold
}

// WithoutLimits returns a copy of the state in which no project or user has a limit. It is for searches, and is never stored.
func (s *State) WithoutLimits() *State {
	next := &State{tables: s.tables, revision: s.revision}
	next.quotas, next.numLimits = newTable[string, *quota](searchOrdered), 0
	next.userLimits, next.userUsage = newTable(searchUserClass), newTable(searchUserClass)
	return next
}

// NumLimits counts the limits.
func (s *State) NumLimits() int { return s.numLimits }

// Limits iterates over the limits, sorted by project and class name, starting at the given project.
func (s *State) Limits(from string) iter.Seq[Limit] {
	return func(yield func(Limit) bool) {
		s.quotas.ascend(from, func(_ string, q *quota) bool {
			for _, l := range s.limitsOf(q) {
				if !yield(l) {
					return false
				}
			}
			return true
		})
	}
}

func (s *State) limitsOf(q *quota) []Limit {
	all := make([]Limit, len(q.classes))
	for i, c := range q.classes {
		all[i] = Limit{q.project, s.classes.name(c.class), c.limit, c.used}
	}
	slices.SortFunc(all, func(a, b Limit) int { return strings.Compare(a.Class, b.Class) })
	return all
}

// LimitsOf are the limits of one project.
func (s *State) LimitsOf(project string) []Limit {
	if q, limited := s.quotas.get(project); limited {
		return s.limitsOf(q)
	}
	return nil
}

// LimitRecord is a limit in a snapshot. Class is the class number.
type LimitRecord struct {
	Project string
	Class   uint32
	Amount  int64
}

// LimitRecords are the limits by project, then by class.
func (s *State) LimitRecords() iter.Seq[LimitRecord] {
	return func(yield func(LimitRecord) bool) {
		s.quotas.ascend("", func(_ string, q *quota) bool {
			for _, c := range q.classes {
				if !yield(LimitRecord{q.project, c.class, c.limit}) {
					return false
				}
			}
			return true
		})
	}
}

// AddLimit adds a limit, after the consumers.
func (b *Builder) AddLimit(r LimitRecord) { b.limits = append(b.limits, r) }

// addLimits stores the limits and computes their usage.
func (b *Builder) addLimits() {
	for _, r := range b.limits {
		if err := checkLimit(r.Project, r.Amount); err != nil || r.Amount < 0 || b.s.limitOf(r.Project, r.Class) != NoLimit {
			b.fail("the limit of project %q for class %d is a duplicate or invalid", r.Project, r.Class)
			return
		}
		b.s.setLimit(r.Project, r.Class, r.Amount)
	}
}

func (s *State) checkLimits() error {
	n := 0
	var err error
	s.quotas.ascend("", func(project string, q *quota) bool {
		if project != q.project || len(q.classes) == 0 {
			err = fmt.Errorf("the limits of project %q, indexed under project %q, are empty or misplaced", q.project, project)
		}
		for i, c := range q.classes {
			switch use := s.projectUsage(project, c.class); {
			case s.classes.name(c.class) == "":
				err = fmt.Errorf("project %q has a limit of unknown class %d", project, c.class)
			case i > 0 && q.classes[i-1].class >= c.class:
				err = fmt.Errorf("the limits of project %q are out of order", project)
			case use != c.used:
				err = fmt.Errorf("project %q holds %d of class %d, but its recorded usage is %d", project, use, c.class, c.used)
			}
		}
		n += len(q.classes)
		return err == nil
	})
	if err == nil && n != s.numLimits {
		err = fmt.Errorf("the recorded number of limits is %d, but there are %d", s.numLimits, n)
	}
	return err
}

// projectWithLimit returns a project that has a limit on the class.
func (t *tables) projectWithLimit(class uint32) (project string, found bool) {
	t.quotas.ascend("", func(_ string, q *quota) bool {
		_, found = q.find(class)
		project = q.project
		return !found
	})
	return project, found
}
