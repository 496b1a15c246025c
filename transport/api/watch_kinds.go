package api

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// kindSet is a bit set of change kinds. The empty set matches all kinds.
type kindSet uint16

// kindNames lists the kinds in the order of their bits.
var kindNames = []string{
	string(tree.ChangedClassName), string(tree.ChangedTraitName), string(tree.ChangedAggregateName),
	string(tree.ChangedProvider), string(tree.ChangedInventory), string(tree.ChangedTrait), string(tree.ChangedAggregate),
	string(tree.ChangedDevice), string(tree.ChangedMetadata), string(tree.ChangedConsumer), string(tree.ChangedAllocation),
	string(tree.ChangedCordon), string(tree.ChangedLimit), string(tree.ChangedSilence),
}

// parseKinds parses a comma-separated list of kinds.
func parseKinds(text string) (all kindSet, err error) {
	if text == "" {
		return 0, nil
	}
	for name := range strings.SplitSeq(text, ",") {
		i := slices.Index(kindNames, name)
		if i < 0 {
			return 0, reject(wire.CodeInvalid, "kinds", "%q is none of %s", excerpt(name), strings.Join(kindNames, ", "))
		}
		all |= 1 << i
	}
	return all, nil
}

func (k kindSet) has(kind string) bool {
	if k == 0 {
		return true
	}
	i := slices.Index(kindNames, kind)
	return i >= 0 && k&(1<<i) != 0
}
