package tree

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/treenode/treenode/fsm/tree/persistent"
)

const (
	// EveryUser is the user name of a default limit, which applies to each user without a limit of
	// their own, except stored operators; see User.IsOperator. Consumers without a user have no limits.
	EveryUser = "*"
	// DurationClass is the class name of the limit on a claim's duration, in seconds. Resource class
	// names are upper case, so it cannot collide with one.
	DurationClass = "duration"

	durationClass      = math.MaxUint32 // the number of DurationClass
	maxDurationSeconds = maxHold / second
)

// SetUserLimit limits the total amount of a resource class that one user's consumers may hold, across
// all projects. It is enforced like SetLimit. With DurationClass it limits how long each of the user's
// expiring claims may last; see userlimit_duration.go. For IdleClass, see idle.go.
type SetUserLimit struct {
	User   string // or EveryUser
	Class  string // or DurationClass or IdleClass
	Amount int64  // NoLimit for none
}

// Kind implements Op.
func (SetUserLimit) Kind() string { return "set_user_limit" }

func (SetUserLimit) action() string { return writeLimits }

func (o SetUserLimit) targets(visit visitor) {
	visit(Target{UserTarget, ByName(o.User)})
	if o.Class != DurationClass && o.Class != IdleClass {
		visit.class(o.Class)
	}
}

func (o SetUserLimit) summary() string {
	if o.Amount == NoLimit {
		return "none of " + o.Class + " for user " + o.User
	}
	return fmt.Sprintf("%d of %s for user %s", o.Amount, o.Class, o.User)
}

func (o SetUserLimit) apply(d *draft) error {
	class, ok := d.limitClass(o.Class)
	key := userClass{class, o.User}
	if err := key.checkLimit(o.Amount); err != nil {
		return err
	}
	if !ok {
		return classNotFound("resource_class", o.Class)
	}
	before, existed := d.userLimits.get(key)
	if !existed {
		before = NoLimit
	}
	if before == o.Amount {
		return nil
	}
	if !existed && d.userLimits.len() >= maxLimits {
		return invalid("user", "there are already %d user limits, which is the maximum", maxLimits)
	}
	if err := d.step("put user limit"); err != nil {
		return err
	}
	d.setUserLimit(key, o.Amount)
	d.userLimitLog = append(d.userLimitLog, write[userClass, int64]{key, amountOrNil(before), amountOrNil(o.Amount)})
	return nil
}

// userClass is the key of user limits and user usage. It sorts by class first.
type userClass struct {
	class uint32
	user  string
}

func (k userClass) compare(o userClass) int {
	return cmp.Or(cmp.Compare(k.class, o.class), strings.Compare(k.user, o.user))
}

func searchUserClass(items []persistent.Item[userClass, int64], key userClass) (int, bool) {
	return slices.BinarySearchFunc(items, key, func(i persistent.Item[userClass, int64], k userClass) int { return i.Key.compare(k) })
}

func (k userClass) checkLimit(amount int64) *Error {
	switch {
	case k.user == "":
		return invalid("user", "a user is needed")
	case utf8.RuneCountInString(k.user) > maxOwnerLen || !utf8.ValidString(k.user) || strings.ContainsRune(k.user, 0):
		return invalid("user", "user must be valid UTF-8 without NUL, of at most %d characters", maxOwnerLen)
	case amount == NoLimit:
	case k.class == durationClass && (amount < 1 || amount > maxDurationSeconds):
		return invalid("limit", "the longest duration must be from 1 second to 10 years")
	case k.class == idleClass && (amount < minIdleSeconds || amount > maxDurationSeconds):
		return invalid("limit", "the idle limit must be from 15 minutes to 10 years")
	case amount < 0 || amount > maxLimitAmount:
		return invalid("limit", "the limit is %d; it must be from 0 to %d", amount, maxLimitAmount)
	}
	return nil
}

// limitClass returns the number of a resource class, of DurationClass or of IdleClass.
func (t *tables) limitClass(name string) (uint32, bool) {
	if name == DurationClass {
		return durationClass, true
	}
	if name == IdleClass && t.rules >= RulesStoppingJobs {
		return idleClass, true
	}
	return t.classes.number(name)
}

func (t *tables) limitClassName(class uint32) string {
	return cmp.Or(timeClassName(class), t.classes.name(class))
}

// timeClassName returns DurationClass or IdleClass for their numbers, and otherwise "".
func timeClassName(class uint32) string {
	switch class {
	case durationClass:
		return DurationClass
	case idleClass:
		return IdleClass
	}
	return ""
}

// limitedUser returns a user, possibly EveryUser, that has a limit on the class.
func (t *tables) limitedUser(class uint32) (user string, found bool) {
	t.userLimits.ascend(userClass{class: class}, func(k userClass, _ int64) bool {
		user, found = k.user, k.class == class
		return false
	})
	return user, found
}

// userLimit returns the limit that applies to a user: their own, or else the default.
func (t *tables) userLimit(k userClass) (int64, bool) {
	if t.userLimits.len() == 0 || k.user == "" {
		return 0, false
	}
	if limit, ok := t.userLimits.get(k); ok {
		return limit, true
	}
	limit, ok := t.userLimits.get(userClass{k.class, EveryUser})
	return limit, ok && !t.exemptFromDefaults(k.user)
}

// exemptFromDefaults reports whether the limits of EveryUser spare a user.
func (t *tables) exemptFromDefaults(user string) bool {
	u, stored := t.users.get(user)
	return stored && t.rules >= RulesExpiredClaims && u.IsOperator()
}

// setUserLimit sets or removes a limit. Usage is tracked for all users of a class while any of them
// has a limit on it.
func (t *tables) setUserLimit(key userClass, amount int64) {
	_, wasTracked := t.limitedUser(key.class)
	if amount == NoLimit {
		t.userLimits.delete(key)
	} else {
		t.userLimits.set(key, amount)
	}
	_, tracked := t.limitedUser(key.class)
	if tracked == wasTracked {
		return
	}
	sign := int64(1)
	if !tracked {
		sign = -1
	}
	t.owners(&OwnerFilter{}, func(_ ownerKey, h *holding) bool {
		if i, found := searchAmount(h.amounts, key.class); found {
			t.addUserUsage(userClass{key.class, h.owner.user}, sign*h.amounts[i].amount)
		}
		return true
	})
}

func (t *tables) addUserUsage(key userClass, delta int64) {
	if used, _ := t.userUsage.get(key); used+delta == 0 {
		t.userUsage.delete(key)
	} else {
		t.userUsage.set(key, used+delta)
	}
}

// chargeUser adds (sign 1) or subtracts (sign -1) a consumer's allocations in its user's usage.
func (t *tables) chargeUser(c *consumer, sign int64) {
	if t.userLimits.len() == 0 || c == nil {
		return
	}
	var buf [8]classAmount
	for _, a := range c.amounts(buf[:], nil) {
		if _, tracked := t.limitedUser(a.class); tracked {
			t.addUserUsage(userClass{a.class, c.owner.user}, sign*a.amount)
		}
	}
}

// checkUserLimits is checkLimits for users.
func (d *draft) checkUserLimits(plan *claimPlan) error {
	if d.userLimits.len() == 0 || d.ignoreLimits {
		return nil
	}
	deltas := map[userClass]int64{}
	add := func(c *consumer, sign int64) {
		if c == nil {
			return
		}
		for _, a := range c.allocations {
			deltas[userClass{a.class, c.owner.user}] += sign * a.amount
		}
	}
	for _, c := range plan.consumers {
		add(c.old, -1)
		add(c.next, 1)
	}
	for i, c := range plan.consumers {
		if c.next == nil {
			continue
		}
		for j, a := range c.next.allocations {
			key := userClass{a.class, c.next.owner.user}
			if e := d.checkUserLimit(key, deltas[key]); e != nil {
				return e.withField(allocationField(i, j, e.Limit.Class))
			}
		}
	}
	return nil
}

func (t *tables) checkUserLimit(key userClass, more int64) *Error {
	limit, limited := t.userLimit(key)
	if !limited || more <= 0 {
		return nil
	}
	used, _ := t.userUsage.get(key)
	if used+more <= limit {
		return nil
	}
	class := t.classes.name(key.class)
	e := reject(CodeLimitExceeded, "user %s holds %d of %s and may hold %d; %d more were claimed", key.user, used, class, limit, more)
	e.Limit = &BeyondLimit{User: key.user, Class: class, Limit: limit, Used: used, More: more}
	return e
}

// CheckUserLimit is CheckProjectLimit for the limits of a user.
func (s *State) CheckUserLimit(user, class string, more int64) *Error {
	number, ok := s.classes.number(class)
	if !ok {
		return nil
	}
	return s.checkUserLimit(userClass{number, user}, more)
}

// UserLimit is a user's limit on one class.
type UserLimit struct {
	User   string // or EveryUser
	Class  string // or DurationClass or IdleClass
	Amount int64
	// Used is what the user holds. It is 0 for EveryUser, DurationClass and IdleClass.
	Used int64
	// Default is set if the limit is that of EveryUser.
	Default bool
}

// NumUserLimits returns the number of user limits, including defaults.
func (s *State) NumUserLimits() int { return s.userLimits.len() }

// UserLimits returns all user limits, sorted by user and class name.
func (s *State) UserLimits() []UserLimit {
	return s.userLimitsWhere(func(k userClass) (string, bool) { return k.user, true })
}

// UserLimitsOf returns the limits that apply to one user, including defaults, sorted by class name.
func (s *State) UserLimitsOf(user string) []UserLimit {
	return s.userLimitsWhere(func(k userClass) (string, bool) {
		if k.user != EveryUser {
			return user, k.user == user
		}
		if user == EveryUser {
			return user, true
		}
		_, overridden := s.userLimits.get(userClass{k.class, user})
		return user, !overridden && !s.exemptFromDefaults(user)
	})
}

// userLimitsWhere returns the limits that match accepts, each for the user that it returns.
func (s *State) userLimitsWhere(match func(userClass) (user string, ok bool)) []UserLimit {
	var all []UserLimit
	s.userLimits.ascend(userClass{}, func(k userClass, amount int64) bool {
		if user, ok := match(k); ok {
			used, _ := s.userUsage.get(userClass{k.class, user})
			all = append(all, UserLimit{user, s.limitClassName(k.class), amount, used, k.user == EveryUser})
		}
		return true
	})
	slices.SortFunc(all, func(a, b UserLimit) int {
		return cmp.Or(strings.Compare(a.User, b.User), strings.Compare(a.Class, b.Class))
	})
	return all
}

// UserLimitRecord is a user limit with its class by number.
type UserLimitRecord struct {
	Class  uint32
	User   string
	Amount int64
}

// UserLimitRecords iterates over the user limits by class number, then by user.
func (s *State) UserLimitRecords() iter.Seq[UserLimitRecord] {
	return func(yield func(UserLimitRecord) bool) {
		s.userLimits.ascend(userClass{}, func(k userClass, amount int64) bool { return yield(UserLimitRecord{k.class, k.user, amount}) })
	}
}

// AddUserLimit adds a user limit.
func (b *Builder) AddUserLimit(r UserLimitRecord) { b.userLimits = append(b.userLimits, r) }

// addUserLimits runs after the consumers are indexed, because it computes the users' usage.
func (b *Builder) addUserLimits() {
	for _, r := range b.userLimits {
		key := userClass{r.Class, r.User}
		if _, duplicate := b.s.userLimits.get(key); duplicate || r.Amount < 0 || key.checkLimit(r.Amount) != nil {
			b.fail("the limit of user %q for class %d is a duplicate or invalid", r.User, r.Class)
			return
		}
		b.s.setUserLimit(key, r.Amount)
	}
}

func (s *State) checkUserLimits() error {
	for r := range s.UserLimitRecords() {
		if s.limitClassName(r.Class) == "" {
			return fmt.Errorf("user %q has a limit on unknown class %d", r.User, r.Class)
		}
	}
	if s.userLimits.len()+s.userUsage.len() == 0 {
		return nil
	}
	want, have := map[userClass]int64{}, map[userClass]int64{}
	s.owners(&OwnerFilter{}, func(_ ownerKey, h *holding) bool {
		for _, a := range h.amounts {
			if _, tracked := s.limitedUser(a.class); tracked {
				want[userClass{a.class, h.owner.user}] += a.amount
			}
		}
		return true
	})
	s.userUsage.ascend(userClass{}, func(k userClass, used int64) bool {
		have[k] = used
		return true
	})
	if !maps.Equal(want, have) {
		return fmt.Errorf("the recorded usage per user is %v, but the claims add up to %v", have, want)
	}
	return nil
}

// userLimit emits the change to one user limit.
func (w *changeEmitter) userLimit(l write[userClass, int64]) {
	of := Change{Kind: ChangedUserLimit, Class: cmp.Or(w.class(l.key.class), timeClassName(l.key.class))}
	w.emitIfChanged(of, l.key.user, formatOptional(l.before, formatAmount), formatOptional(l.after, formatAmount))
}
