package raftfix

import (
	"math"
	"runtime"

	"github.com/hashicorp/raft"
)

// maxMessageBytes limits the total size of the entries in a message that has more
// than one.
const maxMessageBytes = 2 << 20

// unreadEntry is the type of a placeholder that has only an index; see store.GetLog. It is never sent.
const unreadEntry raft.LogType = math.MaxUint8

// raftFill is the function of hashicorp/raft that reads the entries of a message.
const raftFill = "github.com/hashicorp/raft.(*Raft).setNewLogs"

// isCalledByRaftFill reports whether raftFill has called its caller. It is cheaper than the function caller, because
// it runs for every entry that is sent.
func isCalledByRaftFill() bool {
	var callers [1]uintptr
	frame, _ := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])]).Next()
	return frame.Function == raftFill
}

// fillMessage replaces the placeholders in a message with entries from log, and drops those that do not fit.
//
// Raft limits only the number of entries. Heartbeats queue behind a message until the follower has synced it, so
// catching up a follower could delay them for longer than the lease. And reading all entries before dropping any
// could exhaust the leader's memory.
//
// Raft derives the follower's progress from the message after it is sent, so the
// dropped entries go into the next one.
func fillMessage(args *raft.AppendEntriesRequest, log raft.LogStore) error {
	bytes := 0
	for i, l := range args.Entries {
		if l.Type == unreadEntry {
			index := l.Index
			*l = raft.Log{}
			if err := log.GetLog(index, l); err != nil {
				return err
			}
		}
		bytes += len(l.Data)
		if bytes > maxMessageBytes && i > 0 {
			clear(args.Entries[i:]) // a pipeline keeps the message until the follower responds
			args.Entries = args.Entries[:i]
			break
		}
	}
	return nil
}
