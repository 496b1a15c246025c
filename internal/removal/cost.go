package removal

import "github.com/treenode/treenode/fsm/tree"

// The memory that is needed for each removed record, in bytes. TestCostCoversLiveHeap compares the estimates with
// measurements.
const (
	providerBytes   = 128
	omittedBytes    = 320 // tree.Populate renames each provider that it removes
	consumerBytes   = 128
	allocationBytes = 128
	// entryBytes is for each entry that a record has in an index with unordered keys, such as UUIDs.
	entryBytes = 40
)

// entriesPerNode is the number of remaining entries of an index that the removal of one entry can copy.
const entriesPerNode = 32

// Cost estimates how many bytes a node needs to remove the records that txn removes from s without naming them.
func Cost(s *tree.State, txn tree.Txn) int {
	var providers, consumers tally
	for _, op := range txn.Ops {
		switch op := op.(type) {
		case tree.RemoveProvider:
			if top, ok := s.Find(op.Provider); ok && op.Subtree {
				providers.addSubtree(s, top, providerBytes, nil)
			}
		case tree.Populate:
			providers.addOmitted(s, op)
		case tree.RemoveUser:
			if op.Release {
				consumers.addConsumersOf(s, op.Name)
			}
		}
		if providers.records > s.NumProviders() || consumers.records > s.NumConsumers() {
			break // the operations overlap, and each of them could walk the whole state
		}
	}
	usages := min(consumers.records, s.NumProviders()) * providerBytes // a release also changes its providers
	return providers.cost(s.NumProviders()) + consumers.cost(s.NumConsumers()) + usages
}

// A tally sums up the removed records of one kind.
type tally struct{ records, bytes, entries int }

// cost adds the copies of the indexes to t.bytes. total is the number of records before the removal.
func (t *tally) cost(total int) int {
	if t.records == 0 {
		return 0
	}
	copied := min(entriesPerNode*t.records, max(0, total-t.records))
	return t.bytes + copied*(entryBytes*t.entries/t.records)
}

// addSubtree adds top and its descendants, but no provider whose number is in kept. It does not descend into such
// a provider unless that is top.
func (t *tally) addSubtree(s *tree.State, top tree.Provider, bytesEach int, kept map[uint32]tree.Provider) {
	for todo := []uint32{top.Number()}; len(todo) > 0; {
		p, _ := s.ByNumber(todo[len(todo)-1])
		todo = todo[:len(todo)-1]
		if !kept[p.Number()].Exists() {
			t.records++
			t.bytes += bytesEach
			t.entries += 1 + (len(p.Aggregates())+len(p.Devices()))/2
		}
		for child := range p.Children() {
			if !kept[child.Number()].Exists() {
				todo = append(todo, child.Number())
			}
		}
	}
}

// addOmitted adds the descendants of op's providers that op does not list.
func (t *tally) addOmitted(s *tree.State, op tree.Populate) {
	kept := map[uint32]tree.Provider{}
	for _, given := range op.Providers {
		ref := tree.ByUUID(given.UUID)
		if given.UUID.IsZero() {
			ref = tree.ByName(given.Name)
		}
		if p, ok := s.Find(ref); ok {
			kept[p.Number()] = p
		}
	}
	for _, p := range kept {
		t.addSubtree(s, p, omittedBytes, kept)
	}
}

func (t *tally) addConsumersOf(s *tree.State, user string) {
	owned := &tree.Choice{Owned: tree.Owned{Users: []string{user}}}
	for c := range s.ConsumersAmong(owned, tree.UUID{}) {
		if !owned.Holds(c) {
			continue
		}
		allocations := len(c.Allocations())
		t.records++
		t.bytes += consumerBytes + allocations*allocationBytes
		t.entries += 1 + allocations
		if _, hasEnd := c.Hold(); hasEnd || c.Name() != "" {
			t.bytes += consumerBytes
			t.entries += 5 // for its end, holder and details, and two for its name
		}
	}
}
