package tree

// Rules say by which rules the operations on a state are executed. A log is
// executed the same way for ever, refusals included, so a rule that changes gets a
// new number here, and the old one stays for the entries before the switch. Every
// state has its rules, and all states after it, until WithRules.
type Rules uint8

const (
	// RulesFirst are those of the first release. Every cluster's first state has
	// them.
	RulesFirst Rules = 0
	// RulesSecond remember the generations of what was deleted, and check the units of
	// claims only where use grows.
	RulesSecond Rules = 1
	// RulesThird give a provider that is made again generation 0, and its first change
	// one that its UUID never had. They check the units of a reshape's claims against
	// the inventories that it gives, also where use does not grow.
	RulesThird Rules = 2
	// RulesFourth let a hold have both a lease and an end time.
	RulesFourth Rules = 3
	// RulesNewest are the newest ones that this program knows.
	RulesNewest = RulesFourth
)

// Rules are those that operations on the state are executed by.
func (s *State) Rules() Rules { return s.rules }

// WithRules is the state with other rules, and all else as it is.
func (s *State) WithRules(r Rules) *State {
	next := &State{tables: s.tables, revision: s.revision}
	next.rules = r
	return next
}
