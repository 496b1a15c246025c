package offline

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// LogEntry describes one log entry for display.
type LogEntry struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Kind is the fsm.EntryKind of a command entry, or the type of one of Raft's
	// own entries.
	Kind  string `json:"kind"`
	Bytes int    `json:"bytes"`
	// Time is when the entry was proposed, according to the leader.
	Time     time.Time         `json:"time,omitzero"`
	Commands []LogCommand      `json:"commands,omitempty"`
	Marked   uint64            `json:"marked,omitempty"`
	Digest   datadir.Digest    `json:"digest,omitzero"`
	Members  []DirectoryMember `json:"members,omitempty"`
	// Unreadable is the reason why this version cannot decode the entry.
	Unreadable string `json:"unreadable,omitempty"`
}

// LogCommand is one command of an entry.
type LogCommand struct {
	RequestID     string   `json:"request_id"`
	Preconditions int      `json:"preconditions,omitempty"`
	Ops           []string `json:"ops"`
	// Origin is nil if the log does not record one.
	Origin *LogOrigin `json:"origin,omitempty"`
}

// LogOrigin describes who sent a command; see fsm.Origin.
type LogOrigin struct {
	User    string `json:"user,omitempty"`
	Project string `json:"project,omitempty"`
	System  bool   `json:"system,omitempty"`
	Action  string `json:"action,omitempty"`
	Request string `json:"api_request,omitempty"`
	Client  string `json:"client,omitempty"`
	// GlobalRequest is the request ID that the sender supplied.
	GlobalRequest string `json:"global_request,omitempty"`
}

// DirectoryMember is one server of a configuration.
type DirectoryMember struct {
	RaftID string `json:"raft_id"`
	Peer   string `json:"peer"`
	Voter  bool   `json:"voter"`
}

// Entries calls visit for each entry in the inclusive range from..to that the log
// contains.
func (d *Directory) Entries(from, to uint64, visit func(LogEntry) error) error {
	if d.last == 0 {
		return nil
	}
	for index := max(from, d.first); index <= min(to, d.last); index++ {
		l, err := d.entry(index)
		if err != nil {
			return err
		}
		if err := visit(describe(l)); err != nil {
			return err
		}
	}
	return nil
}

func describe(l *raft.Log) LogEntry {
	e := LogEntry{Index: l.Index, Term: l.Term, Bytes: len(l.Data), Time: l.AppendedAt.UTC()}
	switch l.Type {
	case raft.LogCommand:
		describeCommand(&e, l.Data)
	case raft.LogConfiguration:
		e.Kind, e.Members = "configuration", membersOf(raft.DecodeConfiguration(l.Data))
	case raft.LogNoop:
		e.Kind = "noop"
	case raft.LogBarrier:
		e.Kind = "barrier"
	default:
		e.Kind = fmt.Sprintf("raft type %d", l.Type)
	}
	return e
}

func describeCommand(e *LogEntry, data []byte) {
	e.Kind = fsm.KindOf(data).String()
	entry, err := fsm.DecodeEntry(data)
	if err != nil {
		e.Unreadable = err.Error()
		return
	}
	if entry.Kind != fsm.KindQueue { // which has no time
		e.Time = time.UnixMicro(int64(entry.At)).UTC()
	}
	e.Marked = entry.Marked
	e.Digest = entry.Digest
	for i, command := range entry.Commands {
		cmd, err := fsm.DecodeCommand(command)
		if err != nil {
			e.Unreadable = fmt.Sprintf("command %d: %v", i, err)
			return
		}
		c := LogCommand{RequestID: cmd.RequestID.String(), Preconditions: len(cmd.Txn.Preconditions)}
		for _, op := range cmd.Txn.Ops {
			c.Ops = append(c.Ops, tree.Summary(op))
		}
		if cmd.IsMarker() {
			c.Ops = []string{cmd.MarkerName()}
		}
		if o, known, err := entry.Origin(i); err == nil && known {
			c.Origin = &LogOrigin{o.User, o.Project, o.System, o.Action, o.Request, o.Client, o.GlobalRequest}
		}
		e.Commands = append(e.Commands, c)
	}
}

func membersOf(c raft.Configuration) []DirectoryMember {
	members := make([]DirectoryMember, len(c.Servers))
	for i, s := range c.Servers {
		members[i] = DirectoryMember{string(s.ID), string(s.Address), s.Suffrage == raft.Voter}
	}
	return members
}
