package raftfix

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/internal/slowtest"
)

func TestLimitMessageSize(t *testing.T) {
	slowtest.Skip(t)
	for _, c := range []struct{ sizes, want int }{{0, 0}, {10, 64}, {maxMessageBytes / 4, 4}, {maxMessageBytes/4 + 1, 3}, {maxMessageBytes, 1}, {2 * maxMessageBytes, 1}} {
		args := raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 100}
		for i := range 64 {
			if c.sizes > 0 {
				args.Entries = append(args.Entries, &raft.Log{Index: 8 + uint64(i), Data: make([]byte, c.sizes)})
			}
		}
		limitMessageSize(&args)
		clampCommit(&args)
		if len(args.Entries) != c.want || args.LeaderCommitIndex != 7+uint64(c.want) {
			t.Errorf("entries of %d bytes: %d of them, commit %d; want %d", c.sizes, len(args.Entries), args.LeaderCommitIndex, c.want)
		}
	}
}
