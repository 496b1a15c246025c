package offline

import (
	"bytes"
	"fmt"
	"sort"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/fsm"
)

// compareStride is the number of entries between the states that are retained
// during replay, to narrow down a difference afterwards.
const compareStride = 256

// The ways in which two directories can differ.
const (
	PartCluster = "cluster" // they belong to different clusters
	PartEntry   = "entry"   // an entry differs
	PartState   = "state"   // the entries are the same, the states are not
)

// Comparison is the result of comparing two data directories.
type Comparison struct {
	// Same is false, with an empty Part, if the directories have nothing in common to compare.
	Same bool `json:"same"`
	// Part is the kind of the first difference, one of the Part constants, and
	// Index is where it occurs.
	Part  string `json:"part,omitempty"`
	Index uint64 `json:"index,omitempty"`
	// EntriesFrom and EntriesTo are the range of entries that both logs have.
	// StatesFrom and StatesTo are the range in which the states were compared. Each
	// is 0 if its range is empty.
	EntriesFrom uint64 `json:"entries_from"`
	EntriesTo   uint64 `json:"entries_to"`
	StatesFrom  uint64 `json:"states_from"`
	StatesTo    uint64 `json:"states_to"`
	// Digest is the digest of both states at StatesTo, if they are equal.
	Digest datadir.Digest `json:"digest,omitzero"`
	Sides  [2]CompareSide `json:"sides"`
	Notes  []string       `json:"notes,omitempty"`
}

// CompareSide describes one of the two directories at the index where they diverge.
type CompareSide struct {
	Path   string              `json:"path"`
	NodeID string              `json:"node_id"`
	First  uint64              `json:"first"`
	Last   uint64              `json:"last"`
	Entry  *LogEntry           `json:"entry,omitempty"`
	Digest datadir.Digest      `json:"digest,omitzero"` // of the state after Entry
	Halted *datadir.Divergence `json:"halted,omitempty"`
}

// CompareDirectories finds the first index at which two directories diverge. If
// either is corrupt, the error is a *cluster.Error with CodeInternal.
func CompareDirectories(a, b *Directory) (Comparison, error) {
	c := &Comparison{Same: true}
	dirs := [2]*Directory{a, b}
	for i, d := range dirs {
		c.Sides[i] = CompareSide{Path: d.Path, NodeID: d.identity.NodeID, First: d.first, Last: d.last, Halted: d.diverged}
	}
	if a.identity.ClusterID != b.identity.ClusterID {
		c.Same, c.Part = false, PartCluster
		c.addNote("the directories belong to different clusters, %s and %s", a.identity.ClusterID, b.identity.ClusterID)
		return *c, nil
	}
	mismatch, err := c.compareEntries(dirs)
	if err == nil {
		err = c.compareStates(dirs, mismatch)
	}
	if err != nil {
		return *c, err
	}
	if c.Part != PartState && mismatch != 0 {
		c.Same = false
		c.Part = PartEntry
		c.Index = mismatch
		if err := c.explainEntryMismatch(dirs); err != nil {
			return *c, err
		}
	}
	if !c.Same {
		for i, d := range dirs {
			if c.Index >= d.first && c.Index <= d.last && d.last != 0 {
				l, err := d.entry(c.Index)
				if err != nil {
					return *c, err
				}
				e := describe(l)
				c.Sides[i].Entry = &e
			}
		}
	}
	if c.EntriesTo == 0 && c.StatesTo == 0 {
		c.Same = false
	}
	c.explainHalts(dirs)
	return *c, nil
}

func (c *Comparison) addNote(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

// compareEntries returns the first index at which the logs differ, or 0 if there is
// none.
func (c *Comparison) compareEntries(dirs [2]*Directory) (uint64, error) {
	from, to := max(dirs[0].first, dirs[1].first), min(dirs[0].last, dirs[1].last)
	if to == 0 || from > to {
		c.addNote("the two logs have no entry in common, so only the states are compared")
		return 0, nil
	}
	c.EntriesFrom, c.EntriesTo = from, to
	for index := from; index <= to; index++ {
		one, err := dirs[0].entry(index)
		if err != nil {
			return 0, err
		}
		other, err := dirs[1].entry(index)
		if err != nil {
			return 0, err
		}
		if one.Term != other.Term || one.Type != other.Type || !bytes.Equal(one.Data, other.Data) {
			return index, nil
		}
	}
	return 0, nil
}

// statePair holds the states of both directories at one index.
type statePair struct {
	index uint64
	views [2]*fsm.View
}

func (p statePair) differ() bool { return p.views[0].Digest() != p.views[1].Digest() }

// compareStates compares the states before index mismatch, or to the end if that is
// 0.
func (c *Comparison) compareStates(dirs [2]*Directory, mismatch uint64) error {
	var start [2]statePair
	from, to := uint64(0), min(dirs[0].newestIndex(), dirs[1].newestIndex())
	if mismatch != 0 {
		to = mismatch - 1
	}
	for i, d := range dirs {
		index, v, err := d.oldestState()
		if err != nil {
			return err
		}
		start[i] = statePair{index, [2]*fsm.View{v, v}}
		from = max(from, index)
	}
	if from > to {
		c.addNote("the directories have no index in common at which to compare their states: one starts at %d, and the other ends at %d", from, to)
		return nil
	}
	// Replay each to the first common index, and then both together.
	begin := statePair{index: from}
	for i, d := range dirs {
		v := start[i].views[0]
		err := d.replay(start[i].index, v, from, func(_ uint64, _ *raft.Log, next *fsm.View) error {
			v = next
			return nil
		})
		if err != nil {
			return err
		}
		begin.views[i] = v
	}
	c.StatesFrom = from
	if begin.differ() {
		c.setStateMismatch(begin)
		if from > 0 {
			c.addNote("the states may have diverged earlier: %d is the first index at which both are available", from)
		}
		return nil
	}
	samples, err := replayBoth(dirs, begin, to, compareStride)
	if err != nil {
		return err
	}
	last := samples[len(samples)-1]
	c.StatesTo = last.index
	if !last.differ() {
		c.Digest = last.views[0].Digest()
		return nil
	}
	// The first sample is equal and the last differs: search between them.
	at := sort.Search(len(samples)-1, func(i int) bool { return samples[i].differ() })
	if samples, err = replayBoth(dirs, samples[at-1], samples[at].index, 1); err != nil {
		return err
	}
	first := samples[sort.Search(len(samples)-1, func(i int) bool { return samples[i].differ() })]
	c.setStateMismatch(first)
	for _, d := range dirs {
		if s := d.validSnapshotAt(first.index); s != nil {
			c.addNote("%s has a snapshot at index %d (%s), which is used instead of replaying its entries", d.Path, first.index, s.meta.ID)
		}
	}
	return nil
}

func (c *Comparison) setStateMismatch(p statePair) {
	c.Same = false
	c.Part = PartState
	c.Index = p.index
	for i, v := range p.views {
		c.Sides[i].Digest = v.Digest()
	}
}

// replayBoth replays both directories, and returns the pairs of states at the first
// and last index, every stride entries, and at snapshots.
func replayBoth(dirs [2]*Directory, from statePair, to, stride uint64) ([]statePair, error) {
	seen := [2]map[uint64]*fsm.View{{}, {}}
	for i, d := range dirs {
		err := d.replay(from.index, from.views[i], to, func(index uint64, _ *raft.Log, v *fsm.View) error {
			if (index-from.index)%stride == 0 || index == to || d.validSnapshotAt(index) != nil {
				seen[i][index] = v
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	samples := []statePair{from}
	for index := from.index + 1; index <= to; index++ {
		one, other := seen[0][index], seen[1][index]
		if one != nil && other != nil {
			samples = append(samples, statePair{index, [2]*fsm.View{one, other}})
		}
	}
	return samples, nil
}

// explainEntryMismatch adds a note on whether the differing entry was committed,
// and so indicates a fault.
func (c *Comparison) explainEntryMismatch(dirs [2]*Directory) error {
	committed := uint64(0)
	for _, d := range dirs {
		var r DirectoryReport
		if err := d.logReport(&r); err != nil {
			return err
		}
		committed = max(committed, r.Committed)
		for _, s := range d.snapshots {
			if _, err := s.view(); err == nil {
				committed = max(committed, s.meta.Index)
			}
		}
	}
	if c.Index > committed {
		c.addNote("entries up to %d are known to be committed, and the differing entry comes later: "+
			"this is harmless if it was never committed, because the node then replaces it when it starts", committed)
		return nil
	}
	c.addNote("entries up to %d are known to be committed, so this difference between the logs is a real fault", committed)
	return nil
}

// explainHalts adds a note for each node that halted, and points out if the
// directories do not show the cause.
func (c *Comparison) explainHalts(dirs [2]*Directory) {
	for _, d := range dirs {
		h := d.diverged
		switch {
		case h == nil:
		case c.Same || c.Index > h.Index:
			c.addNote("%s halted because its state at index %d had digest %v, but its stored data does not reproduce that difference: "+
				"the cause was in the memory of that process, or in the program it ran", d.Path, h.Index, h.Own)
		default:
			c.addNote("%s halted because its state at index %d had digest %v", d.Path, h.Index, h.Own)
		}
	}
}
