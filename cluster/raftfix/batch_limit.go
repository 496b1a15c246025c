package raftfix

import "github.com/hashicorp/raft"

// maxMessageBytes limits the total size of the entries in a message that has more
// than one.
const maxMessageBytes = 2 << 20

// limitMessageSize drops entries from the end of an oversized message. Raft limits
// only the number of entries, and heartbeats queue behind a message until the
// follower has synced it. Catching up a follower could thus delay heartbeats for
// longer than the lease.
//
// Raft derives the follower's progress from the message after it is sent, so the
// dropped entries go into the next one.
func limitMessageSize(args *raft.AppendEntriesRequest) {
	bytes := 0
	for i, l := range args.Entries {
		if bytes += len(l.Data); bytes > maxMessageBytes && i > 0 {
			args.Entries = args.Entries[:i]
			return
		}
	}
}
