package audit

import "github.com/treenode/treenode/fsm/tree"

// The actions that summarize can return, in the order in which it returns them.
const (
	created  = "created"
	removed  = "removed"
	renamed  = "renamed"
	claimed  = "claimed"
	released = "released"
	resized  = "resized"
	moved    = "moved"
	changed  = "changed"

	cordoned   = "cordoned"
	uncordoned = "uncordoned"
)

// Unknown is the value in Record.Did if the command changed more than its line
// lists, so that it may or may not have affected the object.
const Unknown = "unknown"

// summarize describes the values that one command changed as a list of actions, for
// display.
func summarize(values []Value) []string {
	actions := map[string]bool{}
	createdOrRemoved := map[string]bool{} // providers whose other changes are implied
	gained, lost := map[string]map[string]bool{}, map[string]map[string]bool{}
	for _, v := range values {
		switch tree.ChangeKind(v.Kind) {
		case tree.ChangedProvider, tree.ChangedClassName, tree.ChangedTraitName, tree.ChangedAggregateName:
			if v.Field == "parent" || v.Field == "generation" {
				continue
			}
			action := nameAction(v)
			actions[action] = true
			createdOrRemoved[v.Provider] = createdOrRemoved[v.Provider] || action != renamed
		case tree.ChangedAllocation:
			switch {
			case v.Before == "":
				addProvider(gained, v.Consumer, v.Provider)
			case v.After == "":
				addProvider(lost, v.Consumer, v.Provider)
			default:
				actions[resized] = true
			}
		default:
		}
	}
	for consumer, to := range gained {
		from := lost[consumer]
		delete(lost, consumer)
		actions[allocationAction(from, to)] = true
	}
	actions[released] = len(lost) > 0
	actions[changed] = exchangesIDs(values) || changesOnlyConditions(values)
	for _, v := range values {
		if createdOrRemoved[v.Provider] && v.Consumer == "" {
			continue
		}
		switch tree.ChangeKind(v.Kind) {
		case tree.ChangedProvider:
			actions[moved] = actions[moved] || v.Field == "parent"
			actions[changed] = actions[changed] || v.Field == "generation"
		case tree.ChangedInventory:
			actions[resized] = true
		case tree.ChangedTrait, tree.ChangedAggregate, tree.ChangedDevice, tree.ChangedMetadata:
			actions[changed] = true
		case tree.ChangedCordon:
			actions[cordoned] = actions[cordoned] || v.After != ""
			actions[uncordoned] = actions[uncordoned] || v.After == ""
		case tree.ChangedConsumer: // a value that appears or disappears is part of a claim or release
			if v.Field == "name" {
				if gained[v.Consumer] == nil && lost[v.Consumer] == nil {
					actions[renamed] = true
				}
			} else if v.Before != "" && v.After != "" {
				actions[changed] = true
			}
		default:
		}
	}
	var all []string
	for _, action := range [...]string{created, removed, renamed, claimed, released, resized, moved, changed, cordoned, uncordoned} {
		if actions[action] {
			all = append(all, action)
		}
	}
	return all
}

// exchangesIDs reports whether a consumer has gained or lost an id of an allocation whose amount is the same.
func exchangesIDs(values []Value) bool {
	resized := map[[3]string]bool{}
	for _, v := range values { // a consumer's allocations precede its ids
		switch allocation := [3]string{v.Consumer, v.Provider, v.Class}; {
		case v.Kind == string(tree.ChangedAllocation):
			resized[allocation] = true
		case v.Kind == string(tree.ChangedID) && !resized[allocation]:
			return true
		}
	}
	return false
}

// changesOnlyConditions reports whether a consumer has other conditions, but the same amounts.
func changesOnlyConditions(values []Value) bool {
	resized := "" // a consumer's values are adjacent, and its allocations precede its conditions
	for _, v := range values {
		switch {
		case v.Kind == string(tree.ChangedAllocation):
			resized = v.Consumer
		case v.Kind == string(tree.ChangedConditions) && v.Consumer != resized:
			return true
		}
	}
	return false
}

// nameAction returns the action that a change of a name implies.
func nameAction(v Value) string {
	switch {
	case v.Before == "":
		return created
	case v.After == "":
		return removed
	}
	return renamed
}

// allocationAction returns the action for a consumer that lost allocations on the
// providers in from and gained some on those in to.
func allocationAction(from, to map[string]bool) string {
	if len(from) == 0 {
		return claimed
	}
	for p := range to {
		if !from[p] {
			return moved
		}
	}
	return resized
}

func addProvider(to map[string]map[string]bool, consumer, provider string) {
	if to[consumer] == nil {
		to[consumer] = map[string]bool{}
	}
	to[consumer][provider] = true
}
