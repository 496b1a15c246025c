package audit

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// The actions that concern cleanings and rests.
const (
	cleaningBegan  = "cleaning began"
	cleaningFailed = "cleaning failed"
	leftDirty      = "left dirty"
	leftResting    = "left resting"
	markedClean    = "marked clean"
	restEnded      = "rest ended"
	takenOver      = "taken over"
)

// splitLeftovers separates the values of the leftovers that a command made or removed from all others.
func splitLeftovers(values []Value) (others, ofLeftovers []Value) {
	isLeftover := map[string]bool{}
	for _, v := range values { // a consumer's project precedes its user
		if v.isProjectChange(tree.AfterUseProject) {
			isLeftover[v.Consumer] = true
		} else if v.ChangesOwner() {
			delete(isLeftover, v.Consumer)
		}
	}
	for _, v := range values {
		// A provider whose units only pass to or from a leftover has no change but its generation.
		onlyPassed := len(isLeftover) > 0 && v.Kind == string(tree.ChangedProvider) && v.Field == "generation"
		if isLeftover[v.Consumer] || onlyPassed {
			ofLeftovers = append(ofLeftovers, v)
		} else {
			others = append(others, v)
		}
	}
	return others, ofLeftovers
}

// afterUseActions says what r did to cleanings and rests, given the results of splitLeftovers.
func (r *Record) afterUseActions(others, ofLeftovers []Value) (all []string) {
	add := func(action string) {
		if action != "" && !slices.Contains(all, action) {
			all = append(all, action)
		}
	}
	isType := func(v Value) bool { return v.Kind == string(tree.ChangedConsumer) && v.Field == "type" }
	freed := ""
	if slices.Contains(r.Ops, tree.ReleaseClean{}.Kind()) {
		freed = markedClean
	}
	for _, v := range others {
		if isType(v) && v.After == tree.TypeCleaning {
			add(cleaningBegan)
		} else if isType(v) && v.After == "" {
			add(freed)
		}
	}
	for _, v := range ofLeftovers {
		switch {
		case !isType(v):
		case v.After == tree.TypeResting:
			add(leftResting)
		case v.After == tree.TypeCleanFailed:
			add(cleaningFailed)
		case v.After != "":
			add(leftDirty)
		case slices.Contains(r.Ops, tree.EndHolds{}.Kind()):
			add(restEnded)
		case !slices.Contains(all, cleaningBegan):
			add(cmp.Or(freed, takenOver))
		}
	}
	return all
}
