package failpoint

// All returns every point, in declaration order.
func All() []Point {
	return []Point{
		AppendBefore, AppendUnmarked, AppendAfter,
		CommitAnswer, CommitForwarded, CommitRelayed,
		ApplyBefore, ApplyAfter,
		SnapshotWritten, SnapshotUnsealed, SnapshotPlaced, SnapshotInstalled, TrimBefore, TrimUnmarked, TrimAfter,
		VoteBefore, VoteUnlisted, VoteAfter,
		QuarantineStep,
	}
}
