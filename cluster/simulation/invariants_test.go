package simulation

import (
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// position identifies a log entry.
type position struct{ index, term uint64 }

// entryFacts is what must be equal in all copies of the entry at a position.
type entryFacts struct {
	previousTerm uint64
	checksum     uint32
	members      string // empty unless the entry is a configuration
}

// ballot is one server's vote in one term.
type ballot struct {
	voter string
	term  uint64
}

// invariants checks the properties of figure 3 in the Raft paper against all that a history's nodes send, store
// and apply. A message is checked when it is sent, so a wrong one counts even if no follower accepts it.
// It is safe for concurrent use.
type invariants struct {
	mu        sync.Mutex
	leaders   map[uint64]string // by term
	votes     map[ballot]string // the candidate
	entries   map[position]entryFacts
	committed map[uint64]uint64 // the term of each index
}

func newInvariants() *invariants {
	return &invariants{
		leaders: map[uint64]string{}, votes: map[ballot]string{},
		entries: map[position]entryFacts{}, committed: map[uint64]uint64{},
	}
}

// remember stores the first value of each key. It returns that value, and whether the given one is equal.
func remember[K, V comparable](mu *sync.Mutex, m map[K]V, key K, value V) (first V, same bool) {
	mu.Lock()
	defer mu.Unlock()
	if _, known := m[key]; !known {
		m[key] = value
	}
	return m[key], m[key] == value
}

func membersOf(c raft.Configuration) string { return fmt.Sprint(c.Servers) }

func (v *invariants) checkLeader(term uint64, id string) error {
	if other, same := remember(&v.mu, v.leaders, term, id); !same {
		return fmt.Errorf("election safety: term %d has the leaders %s and %s", term, other, id)
	}
	return nil
}

func (v *invariants) checkVote(b ballot, candidate string) error {
	if other, same := remember(&v.mu, v.votes, b, candidate); !same {
		return fmt.Errorf("election safety: %s votes for %s and %s in term %d", b.voter, other, candidate, b.term)
	}
	return nil
}

// checkEntries checks entries that follow one of previousTerm.
func (v *invariants) checkEntries(previousTerm uint64, entries []*raft.Log) error {
	for _, l := range entries {
		at, facts := position{l.Index, l.Term}, entryFacts{previousTerm: previousTerm, checksum: crc32.ChecksumIEEE(l.Data)}
		if l.Type == raft.LogConfiguration {
			facts.members = membersOf(raft.DecodeConfiguration(l.Data))
		}
		if want, same := remember(&v.mu, v.entries, at, facts); !same {
			return fmt.Errorf("log matching: entry %v is %+v, but was %+v", at, facts, want)
		}
		previousTerm = l.Term
	}
	return nil
}

// checkCommit records that the log which ends at last is committed up to index.
func (v *invariants) checkCommit(last position, index uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	for at := last; ; {
		if at.index <= index {
			term, known := v.committed[at.index]
			if known && term != at.term {
				return fmt.Errorf("state machine safety: entry %v is committed, but so is one of term %d", at, term)
			}
			if known {
				return nil
			}
			v.committed[at.index] = at.term
		}
		facts, known := v.entries[at]
		if !known {
			return nil
		}
		at = position{at.index - 1, facts.previousTerm}
	}
}

func (v *invariants) isCommitted(at position) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.committed[at.index] == at.term
}

// membersAt returns the last configuration up to a position, or "" if it is unknown.
func (v *invariants) membersAt(at position) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	for {
		facts, known := v.entries[at]
		if !known || facts.members != "" {
			return facts.members
		}
		at = position{at.index - 1, facts.previousTerm}
	}
}

// checkSender checks a message from the leader of term, whose log ends at last or later.
func (v *invariants) checkSender(header raft.RPCHeader, term uint64, last position) error {
	if last.term > term {
		return fmt.Errorf("a message of term %d has entry %v of a later term", term, last)
	}
	return v.checkLeader(term, string(header.ID))
}

func (v *invariants) checkAppend(m *raft.AppendEntriesRequest) error {
	last := position{m.PrevLogEntry, m.PrevLogTerm}
	if n := len(m.Entries); n > 0 {
		last = position{m.Entries[n-1].Index, m.Entries[n-1].Term}
	}
	if err := v.checkSender(m.RPCHeader, m.Term, last); err != nil {
		return err
	}
	if err := v.checkEntries(m.PrevLogTerm, m.Entries); err != nil {
		return err
	}
	if m.LeaderCommitIndex > last.index {
		return fmt.Errorf("the commit index %d is beyond the message's last entry %v", m.LeaderCommitIndex, last)
	}
	if m.LeaderCommitIndex == 0 {
		return nil
	}
	return v.checkCommit(last, m.LeaderCommitIndex)
}

func (v *invariants) checkSnapshot(m *raft.InstallSnapshotRequest) error {
	last := position{m.LastLogIndex, m.LastLogTerm}
	if err := v.checkSender(m.RPCHeader, m.Term, last); err != nil {
		return err
	}
	if got, want := membersOf(raft.DecodeConfiguration(m.Configuration)), v.membersAt(last); want != "" && got != want {
		return fmt.Errorf("the snapshot at %v has the members %s, but the log has %s", last, got, want)
	}
	return v.checkCommit(last, last.index)
}

// Each case follows the same valid messages, and breaks one rule.
func TestInvariantsRejectViolations(t *testing.T) {
	from := func(id string) raft.RPCHeader { return raft.RPCHeader{ID: []byte(id)} }
	members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a"}, {ID: "b"}}})
	for name, violate := range map[string]func(*invariants) error{
		"second leader": func(v *invariants) error {
			return v.checkAppend(&raft.AppendEntriesRequest{RPCHeader: from("b"), Term: 2})
		},
		"second vote": func(v *invariants) error { return v.checkVote(ballot{"c", 2}, "b") },
		"other data": func(v *invariants) error {
			return v.checkEntries(1, []*raft.Log{{Index: 2, Term: 2, Data: []byte("x")}})
		},
		"other predecessor": func(v *invariants) error { return v.checkEntries(2, []*raft.Log{{Index: 2, Term: 2}}) },
		"other commit":      func(v *invariants) error { return v.checkCommit(position{1, 2}, 1) },
		"later term":        func(v *invariants) error { return v.checkSender(from("a"), 2, position{3, 3}) },
		"unproven commit": func(v *invariants) error {
			return v.checkAppend(&raft.AppendEntriesRequest{RPCHeader: from("a"), Term: 2, PrevLogEntry: 2, PrevLogTerm: 2, LeaderCommitIndex: 3})
		},
		"other members": func(v *invariants) error {
			return v.checkSnapshot(&raft.InstallSnapshotRequest{
				RPCHeader: from("a"), Term: 2, LastLogIndex: 2, LastLogTerm: 2, Configuration: raft.EncodeConfiguration(raft.Configuration{}),
			})
		},
	} {
		v := newInvariants()
		valid := &raft.AppendEntriesRequest{RPCHeader: from("a"), Term: 2, LeaderCommitIndex: 2, Entries: []*raft.Log{
			{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: members}, {Index: 2, Term: 2},
		}}
		if err := errors.Join(v.checkVote(ballot{"c", 2}, "a"), v.checkAppend(valid), v.checkAppend(valid)); err != nil {
			t.Fatalf("valid messages: got %v, want nil", err)
		}
		if violate(v) == nil {
			t.Errorf("%s: got no error, want one", name)
		}
	}
}
