package fsm

import "github.com/treenode/treenode/fsm/tree"

// A program that meets a kind it does not know halts. So a new kind may be
// proposed only once every member of the cluster knows it. Levels say that in
// one number, which nodes tell each other: each level adds kinds, and none
// takes one away.
const (
	// LevelFirst has batches, and what is in them, as the first version did.
	LevelFirst = 1
	// LevelMarks adds marks and checkpoints.
	LevelMarks = 2
	// LevelOrigins adds batches whose commands say where they come from.
	LevelOrigins = 3
	// LevelJoinTokens adds changes of join tokens, and snapshots with some.
	LevelJoinTokens = 4
	// LevelGenerations adds notes of levels, and the operation that raises
	// generations.
	LevelGenerations = 5
	// LevelRules adds the second rules: from the first note of it on, the state
	// machine goes by them. See tree.Rules. It also adds packed commands, and the
	// operations that name aggregates and consumers and that add standard names.
	LevelRules = 6
	// LevelCordons adds the third rules, and the operations about cordons and about claims that end.
	LevelCordons = 7
	// LevelOwnHolds adds the fourth rules, and the precondition tree.OwnHolds.
	LevelOwnHolds = 8
	// Level is the level of this program.
	Level = LevelOwnHolds
)

// levels has the greatest number of each kind, by level. A new kind is a new
// level: a row, and a check before the kind is proposed.
var levels = [...]struct {
	entry        EntryKind
	op           opKind
	precondition tree.PreconditionKind
	// rules are those that a note of the level switches to.
	rules tree.Rules
}{
	LevelFirst:       {KindBatch, 19, tree.ProviderParent, tree.RulesFirst},
	LevelMarks:       {KindCheckpoint, 19, tree.ProviderParent, tree.RulesFirst},
	LevelOrigins:     {KindOrigins, 19, tree.ProviderParent, tree.RulesFirst},
	LevelJoinTokens:  {KindJoinToken, 19, tree.ProviderParent, tree.RulesFirst},
	LevelGenerations: {KindLevel, 20, tree.ProviderParent, tree.RulesFirst},
	LevelRules:       {KindGiveUp, 22, tree.ProviderParent, tree.RulesSecond},
	LevelCordons:     {KindGiveUp, 28, tree.BeyondLimits, tree.RulesThird},
	LevelOwnHolds:    {KindGiveUp, 28, tree.OwnHolds, tree.RulesFourth},
}

// LevelOf returns the level that reading a log entry takes, for a kind that
// this program knows. Batches are not looked into: before the first one with an
// operation of a later level comes a note of that level.
func LevelOf(entry []byte) int {
	if KindOf(entry) == KindLevel {
		if e, err := DecodeEntry(entry); err == nil {
			return int(e.Level) //nolint:gosec // at most Level
		}
	}
	level := LevelFirst
	for level < Level && KindOf(entry) > levels[level].entry {
		level++
	}
	return level
}

// Level returns the level that reading a snapshot of the view takes.
func (v *View) Level() int {
	level := LevelFirst
	switch {
	case v.Tree.NumCordons()+v.Tree.NumHolds()+v.Tree.NumLimits()+v.Tree.NumPulses() > 0:
		level = LevelCordons
	case v.Tree.NumNames() > 0:
		level = LevelRules
	case len(v.joinTokens) > 0:
		level = LevelJoinTokens
	}
	for levels[level].rules < v.Tree.Rules() {
		level++
	}
	return level
}

// Level returns the level that reading the command takes, unless it is packed. One
// above LevelFirst may be in a batch only behind a note of its level.
func (cmd *Command) Level() int {
	level := LevelFirst
	for i := range cmd.Txn.Preconditions {
		for level < Level && cmd.Txn.Preconditions[i].Kind > levels[level].precondition {
			level++
		}
	}
	for _, op := range cmd.Txn.Ops {
		for kind := kindOf(op); level < Level && kind > levels[level].op; {
			level++
		}
	}
	return level
}
