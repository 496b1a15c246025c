package replica

import (
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// HasStoredUsers reports whether the state has stored users, or an entry that is not applied yet adds one.
// After a start, entries are applied only once there is a leader.
func (r *Replica) HasStoredUsers() bool {
	for index, last := r.View().Index+1, r.LastIndex(); index <= last; index = max(index, r.View().Index) + 1 {
		var l raft.Log
		// An entry that can't be read was compacted into the state, or stops the node when it is applied.
		if r.ahead.GetLog(index, &l) == nil && l.Type == raft.LogCommand && addsUser(l.Data) {
			return true
		}
	}
	return r.View().Tree.NumUsers() > 0
}

func addsUser(data []byte) bool {
	entry, err := fsm.DecodeEntry(data)
	if err != nil {
		return false
	}
	for _, encoded := range entry.Commands {
		command, err := fsm.DecodeCommand(encoded)
		if err != nil {
			continue
		}
		for _, op := range command.Txn.Ops {
			switch op.(type) {
			case tree.AddUser, tree.FoundUsers:
				return true
			}
		}
	}
	return false
}
