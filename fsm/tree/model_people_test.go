package tree

import (
	"fmt"
	"slices"
	"strings"
)

type modelUserLimit struct{ user, class string }

func (m *model) setDetails(o SetDetails) Code {
	if m.consumers[o.Consumer] == nil {
		return CodeConsumerNotFound
	}
	m.consumers[o.Consumer].details = o.Details
	return 0
}

// setUserLimit models limits on amounts. Durations have table tests.
func (m *model) setUserLimit(o SetUserLimit) Code {
	l := modelUserLimit{o.User, o.Class}
	if !m.classes[o.Class] {
		return CodeClassNotFound
	}
	if m.userLimits[l] = o.Amount; o.Amount == NoLimit {
		delete(m.userLimits, l)
	}
	return 0
}

func (m *model) userUsage() map[modelUserLimit]int64 {
	all := map[modelUserLimit]int64{}
	for _, k := range m.consumers {
		for _, a := range k.allocations {
			all[modelUserLimit{k.user, a.class}] += a.amount
		}
	}
	return all
}

// exceedsUserLimit reports whether any user's usage has grown to above their limit.
func (m *model) exceedsUserLimit(before map[modelUserLimit]int64) bool {
	for l, used := range m.userUsage() {
		limit, ok := m.userLimits[l]
		operator := m.roles[l.user] == "admin" || m.operators[l.user]
		if !ok && (!operator || m.rules < RulesExpiredClaims) {
			limit, ok = m.userLimits[modelUserLimit{EveryUser, l.class}]
		}
		if ok && l.user != "" && used > before[l] && used > limit {
			return true
		}
	}
	return false
}

func (m *model) peopleContent() string {
	var lines []string
	for uuid, k := range m.consumers {
		if k.details != (Details{}) {
			lines = append(lines, fmt.Sprintln("details", uuid, k.details))
		}
	}
	usage := m.userUsage()
	for l, limit := range m.userLimits {
		lines = append(lines, fmt.Sprintln("user", l.user, l.class, limit, usage[l]))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

func peopleContent(s *State) string {
	var lines []string
	for r := range s.DetailsRecords() {
		lines = append(lines, fmt.Sprintln("details", r.Consumer, r.Details))
	}
	for _, l := range s.UserLimits() {
		lines = append(lines, fmt.Sprintln("user", l.User, l.Class, l.Amount, l.Used))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
