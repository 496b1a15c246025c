package audit

import "github.com/treenode/treenode/fsm/tree"

// What was done to something, in the order in which deeds has it.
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

// Unknown is what Record.Did has of a thing where the command changed more than its line
// names: perhaps nothing was done to it.
const Unknown = "unknown"

// deeds says in words for people what values that changed together mean.
func deeds(values []Value) []string {
	done := map[string]bool{}
	whole := map[string]bool{} // providers that came or went: that says it all
	came, went := map[string]map[string]bool{}, map[string]map[string]bool{}
	for _, v := range values {
		switch tree.ChangeKind(v.Kind) {
		case tree.ChangedProvider, tree.ChangedClassName, tree.ChangedTraitName, tree.ChangedAggregateName:
			if v.Field == "parent" || v.Field == "generation" {
				continue
			}
			word := named(v)
			done[word] = true
			whole[v.Provider] = whole[v.Provider] || word != renamed
		case tree.ChangedAllocation:
			switch {
			case v.Before == "":
				add(came, v.Consumer, v.Provider)
			case v.After == "":
				add(went, v.Consumer, v.Provider)
			default:
				done[resized] = true
			}
		default:
		}
	}
	for consumer, to := range came {
		from := went[consumer]
		delete(went, consumer)
		done[change(from, to)] = true
	}
	done[released] = len(went) > 0
	for _, v := range values {
		if whole[v.Provider] && v.Consumer == "" {
			continue
		}
		switch tree.ChangeKind(v.Kind) {
		case tree.ChangedProvider:
			done[moved] = done[moved] || v.Field == "parent"
			done[changed] = done[changed] || v.Field == "generation"
		case tree.ChangedInventory:
			done[resized] = true
		case tree.ChangedTrait, tree.ChangedAggregate, tree.ChangedDevice, tree.ChangedMetadata:
			done[changed] = true
		case tree.ChangedCordon:
			done[cordoned] = done[cordoned] || v.After != ""
			done[uncordoned] = done[uncordoned] || v.After == ""
		case tree.ChangedConsumer: // what came or went goes with a claim
			if v.Field == "name" {
				done[renamed] = done[renamed] || came[v.Consumer] == nil && went[v.Consumer] == nil
				continue
			}
			done[changed] = done[changed] || v.Before != "" && v.After != ""
		default:
		}
	}
	var all []string
	for _, word := range [...]string{created, removed, renamed, claimed, released, resized, moved, changed, cordoned, uncordoned} {
		if done[word] {
			all = append(all, word)
		}
	}
	return all
}

// named is what became of a name.
func named(v Value) string {
	switch {
	case v.Before == "":
		return created
	case v.After == "":
		return removed
	}
	return renamed
}

// change is what a consumer did that has other things than before: those of the same
// providers, or of others.
func change(from, to map[string]bool) string {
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

func add(to map[string]map[string]bool, consumer, provider string) {
	if to[consumer] == nil {
		to[consumer] = map[string]bool{}
	}
	to[consumer][provider] = true
}
