package raftfix

import "github.com/hashicorp/raft"

// entriesBytesMax is how many bytes of entries one message has, if it has several.
const entriesBytesMax = 2 << 20

// shorten leaves out the last entries of a message that has too many bytes. Raft counts
// entries, not bytes, and heartbeats wait behind a message until the follower has it on
// disk: the entries of a follower that returns could keep them for longer than a lease.
//
// Raft looks at the message after it was sent for how far the follower is, and sends
// what is missing with the next.
func shorten(args *raft.AppendEntriesRequest) {
	bytes := 0
	for i, l := range args.Entries {
		if bytes += len(l.Data); bytes > entriesBytesMax && i > 0 {
			args.Entries = args.Entries[:i]
			return
		}
	}
}
