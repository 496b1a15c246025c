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
	// movedIDBytes is for each held id that leaves its pool, whose claim is rewritten twice.
	movedIDBytes = 1 << 10
)

// entriesPerNode is the number of remaining entries of an index that the removal of one entry can copy.
const entriesPerNode = 32

// Cost estimates how many bytes a node needs to remove the records that txn removes from s without naming them,
// and to rewrite the claims whose ids follow their range.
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
	consumerEntries := s.NumClaims() + s.NumHolds() + s.NumHolders() + s.NumDetails() + 2*s.NumNames() + s.NumHeldIDs()
	return providers.cost(s.NumProviders(), s.NumMemberships()/2) + consumers.cost(s.NumConsumers(), consumerEntries) + usages + movedIDBytes*leavingIDs(s, txn)
}

// A tally sums up the removed records of one kind. Each record has one entry in the index of its kind; entries counts
// those in other indexes.
type tally struct{ records, bytes, entries int }

// cost adds the copies of the indexes to t.bytes. total and totalEntries are the sizes before the removal. No more entries
// can be copied than exist, even if the removed records have far more of them than the others.
func (t *tally) cost(total, totalEntries int) int {
	if t.records == 0 {
		return 0
	}
	copied := min(entriesPerNode*t.records, max(0, total-t.records))
	copiedEntries := min(copied*t.entries/t.records, totalEntries)
	return t.bytes + (copied+copiedEntries)*entryBytes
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
			t.entries += len(p.Aggregates()) / 2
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
	owned := &tree.ConsumerFilter{Users: []string{user}}
	for c := range s.ConsumersAmong(owned, tree.UUID{}) {
		if !owned.Matches(c) {
			continue
		}
		allocations := len(c.Allocations())
		t.records++
		t.bytes += consumerBytes + allocations*allocationBytes
		t.entries += allocations + c.NumIDs()
		if _, hasEnd := c.Hold(); hasEnd || c.Name() != "" {
			t.bytes += consumerBytes
			t.entries += 5 // for its end, holder and details, and two for its name
		}
	}
}
