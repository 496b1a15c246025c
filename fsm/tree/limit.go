package tree

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"
)

// quota is what a project may hold at most of some resource classes, and what its consumers
// hold of them. It is there as long as it has a class, and never changed, only replaced.
type quota struct {
	project string
	classes []classQuota // by class
}

type classQuota struct {
	class      uint32
	limit, use int64 // use follows from the consumers
}

func (q *quota) find(class uint32) (int, bool) {
	return slices.BinarySearchFunc(q.classes, class, func(c classQuota, class uint32) int { return cmp.Compare(c.class, class) })
}

// NoLimit is the amount of a SetLimit that takes a limit away.
const NoLimit = -1

// SetLimit limits how much of a resource class the consumers of a project may hold together.
// It takes nothing away: where they hold more, claims are refused until they hold less.
//
// A Claim that would have a project hold more of a class than before, and more than its limit,
// is refused (CodeLimitExceeded), unless the transaction says otherwise (BeyondLimits). A
// Reshape never is: it only moves what is held.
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
		return invalid("amount", "the limit is %d; it must be from 0 to %d", o.Amount, limitMax)
	}
	class, ok := d.classes.number(o.Class)
	if !ok {
		return classNotFound("resource_class", o.Class)
	}
	before := d.limitOf(o.Project, class)
	if before == o.Amount {
		return nil
	}
	if before == NoLimit && d.limits >= limitsMax {
		return invalid("project", "there are %d limits already, which is the most", d.limits)
	}
	if err := d.step("put limit"); err != nil {
		return err
	}
	d.setLimit(o.Project, class, o.Amount)
	d.limitLog = append(d.limitLog, touch[limitKey, int64]{limitKey{o.Project, class}, amountOrNil(before), amountOrNil(o.Amount)})
	return nil
}

func checkLimit(project string, amount int64) *Error {
	switch {
	case project == "":
		return invalid("project", "a project is needed")
	case utf8.RuneCountInString(project) > ownerLenMax || !utf8.ValidString(project) || strings.ContainsRune(project, 0):
		return invalid("project", "project must be valid UTF-8 without NUL, of at most %d characters", ownerLenMax)
	case amount > limitMax:
		return invalid("amount", "the limit is %d; it must be from 0 to %d", amount, limitMax)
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

// setLimit replaces a limit that is another one.
func (t *tables) setLimit(project string, class uint32, amount int64) {
	next := &quota{project: project}
	if q, limited := t.quotas.get(project); limited {
		next.classes = slices.Clone(q.classes)
	}
	i, found := next.find(class)
	switch {
	case amount == NoLimit:
		next.classes = slices.Delete(next.classes, i, i+1)
		t.limits--
	case found:
		next.classes[i].limit = amount
	default:
		next.classes = slices.Insert(next.classes, i, classQuota{class, amount, t.useOf(project, class)})
		t.limits++
	}
	if len(next.classes) == 0 {
		t.quotas.delete(project)
	} else {
		t.quotas.set(project, next)
	}
}

// useOf sums what the owners of a project hold of a class.
func (t *tables) useOf(project string, class uint32) (sum int64) {
	t.owners(&Owned{Projects: []string{project}}, func(_ ownerKey, h *holding) bool {
		if i, found := searchAmount(h.amounts, class); found {
			sum += h.amounts[i].amount
		}
		return true
	})
	return sum
}

// charge counts what a consumer holds for its project, or no longer where sign is -1.
func (t *tables) charge(c *consumer, sign int64) {
	if t.limits == 0 || c == nil {
		return
	}
	q, limited := t.quotas.get(c.owner.project)
	if !limited {
		return
	}
	next := &quota{q.project, slices.Clone(q.classes)}
	for _, a := range c.allocations {
		if i, found := next.find(a.class); found {
			next.classes[i].use += sign * a.amount
		}
	}
	t.quotas.set(q.project, next)
}

// demand is how much more of its limited classes a project would hold.
type demand struct {
	of   *quota
	more []int64 // by place among the classes
}

// checkLimits refuses a claim by which a project would hold more than before of a class, and
// more than its limit. What one consumer gives back another one of the project may take.
func (d *draft) checkLimits(plan *claimPlan) error {
	if d.limits == 0 || d.beyond {
		return nil
	}
	var demands []demand
	var places map[*quota]int // where there are several
	add := func(c *consumer, sign int64) {
		if c == nil {
			return
		}
		at := len(demands) - 1
		if at < 0 || demands[at].of.project != c.owner.project {
			q, limited := d.quotas.get(c.owner.project)
			if !limited {
				return
			}
			if len(demands) > 0 && places == nil {
				places = map[*quota]int{demands[0].of: 0}
			}
			var known bool
			if at, known = places[q]; !known {
				at = len(demands)
				demands = append(demands, demand{q, make([]int64, len(q.classes))})
				if places != nil {
					places[q] = at
				}
			}
		}
		for _, a := range c.allocations {
			if i, found := demands[at].of.find(a.class); found {
				demands[at].more[i] += sign * a.amount
			}
		}
	}
	for i := range plan.consumers {
		add(plan.consumers[i].old, -1)
		add(plan.consumers[i].next, 1)
	}
	for _, of := range demands {
		for i, more := range of.more {
			if c := of.of.classes[i]; more > 0 && c.use+more > c.limit {
				return d.beyondLimit(plan, of.of.project, c, more)
			}
		}
	}
	return nil
}

func (d *draft) beyondLimit(plan *claimPlan, project string, c classQuota, more int64) *Error {
	class := d.classes.name(c.class)
	e := (&BeyondLimit{Project: project, Class: class, Limit: c.limit, Used: c.use, More: more}).refusal()
	for i := range plan.consumers {
		next := plan.consumers[i].next
		if next == nil || next.owner.project != project {
			continue
		}
		if j := slices.IndexFunc(next.allocations, func(a allocation) bool { return a.class == c.class }); j >= 0 {
			return e.at(allocationField(i, j, class))
		}
	}
	return e
}

// BeyondLimit tells which limit a claim would exceed (CodeLimitExceeded).
type BeyondLimit struct {
	Project string `json:"Project"`
	Class   string `json:"Class"`
	Limit   int64  `json:"Limit"`
	// Used is what the project held, and More what the claim would have added.
	Used int64 `json:"Used"`
	More int64 `json:"More"`
}

func (b *BeyondLimit) refusal() *Error {
	e := refuse(CodeLimitExceeded, "project %s holds %d of %s and may hold %d; %d more were claimed", b.Project, b.Used, b.Class, b.Limit, b.More)
	e.Limit = b
	return e
}

// Beyond returns the refusal of a claim by which a project would hold so much more of a class;
// nil where it may.
func (s *State) Beyond(project, class string, more int64) *Error {
	if s.limits == 0 {
		return nil
	}
	number, _ := s.classes.number(class)
	q, limited := s.quotas.get(project)
	if !limited {
		return nil
	}
	i, found := q.find(number)
	if !found || q.classes[i].use+more <= q.classes[i].limit {
		return nil
	}
	return (&BeyondLimit{Project: project, Class: class, Limit: q.classes[i].limit, Used: q.classes[i].use, More: more}).refusal()
}

// Limit is what a project may hold at most of a resource class.
type Limit struct {
	Project string
	Class   string
	Amount  int64
	Used    int64 // what its consumers hold
}

// NumLimits counts the limits.
func (s *State) NumLimits() int { return s.limits }

// Limits are the limits by project, from the given one on, and by the name of the class.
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
		all[i] = Limit{q.project, s.classes.name(c.class), c.limit, c.use}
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

// LimitRecord is a limit, whose class is by number.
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

// addLimits counts what is held of them, too.
func (b *Builder) addLimits() {
	for _, r := range b.limits {
		if err := checkLimit(r.Project, r.Amount); err != nil || r.Amount < 0 || b.s.limitOf(r.Project, r.Class) != NoLimit {
			b.fail("the limit of project %q for class %d is there twice, or is none", r.Project, r.Class)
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
			err = fmt.Errorf("the limits of project %q are indexed as those of %q", q.project, project)
		}
		for i, c := range q.classes {
			switch use := s.useOf(project, c.class); {
			case s.classes.name(c.class) == "":
				err = fmt.Errorf("project %q has a limit of unknown class %d", project, c.class)
			case i > 0 && q.classes[i-1].class >= c.class:
				err = fmt.Errorf("the limits of project %q are out of order", project)
			case use != c.use:
				err = fmt.Errorf("project %q holds %d of class %d, %d are counted", project, use, c.class, c.use)
			}
		}
		n += len(q.classes)
		return err == nil
	})
	if err == nil && n != s.limits {
		err = fmt.Errorf("%d limits are counted, there are %d", s.limits, n)
	}
	return err
}

// limited returns a project that has a limit of the class.
func (t *tables) limited(class uint32) (project string, found bool) {
	t.quotas.ascend("", func(_ string, q *quota) bool {
		_, found = q.find(class)
		project = q.project
		return !found
	})
	return project, found
}
