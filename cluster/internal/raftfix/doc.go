// Package raftfix works around bugs and gaps in hashicorp/raft. It wraps the
// transport, the log and the snapshot store that the library uses. It depends on no
// node and no state machine; what it needs is passed in as hooks.
//
// # Workarounds
//
// Each item gives the library's behavior, the workaround and the test that covers
// it.
//
//   - A heartbeat raises the term concurrently with Raft's main loop, where a
//     deposed leader may still be appending (its issue 695).
//     Transport.SetHeartbeatHandler disables the fast path.
//     TestHeartbeatFastPathDisabled.
//   - A deposed leader may complete a message from its successor's log, and send it
//     in its own term. See Transport.checkMaySend. TestDeposedLeaderSendsNoMixedMessage,
//     TestNothingIsSentInAnEndedTerm.
//   - A vote is remembered by the candidate's address. See store.Get.
//     TestOneVotePerTermAtOneAddress.
//   - A follower commits up to the end of its log, whose tail may come from another
//     leader. See clampCommit. TestClampCommit.
//   - Connections are pooled by address, so messages for a removed server reach its
//     replacement. See peer.StreamTarget. TestConnectionsPooledPerServer.
//   - A follower that returns gets no entries for up to ten seconds.
//     Transport.AppendEntries retries by itself.
//     TestAppendEntriesRetriesUntilFollowerReturns.
//   - A follower notices its heartbeat timeout up to two timeouts late. If the
//     leader's port refuses connections, Transport.watchLeader makes it look on
//     time. TestDeadLeaderIsReplacedOnTime, TestSlowLeaderIsNotDeposedSooner.
//   - On slow disks, every vote arrives after its campaign has ended. See electionTimer
//     and Transport.preVote. TestSlowDisksElect, TestDeniedPreVoteIsRepeated.
//   - Without the fast path, heartbeats wait for a follower's disk, and the leader's
//     lease ends. See Transport.heartbeat. TestSlowDisksKeepLeader.
//   - A leader can't step down without a successor. See Transport.Resign. TestResign.
//   - Followers learn the commit index only with the next entry, or tens of
//     milliseconds later. See Transport.SendCommitIndex.
//     TestLastCommitReachesFollowers in package cluster.
//   - A pipeline has a fixed number of messages in flight: too few for a distant
//     follower, or too many for a slow one. See window.
//     TestWindowFollowsTheFollowersDisk.
//   - A pipeline's sender can block forever on a response that is never consumed.
//     durablePipeline closes after the final response.
//     TestPipelineClosesAfterFinalResponse.
//   - The sender that a message names is not verified. See peerMux. TestStolenKey
//     in package cluster.
//   - Queued futures never complete after a shutdown. See EndWith.
//     TestFuturesHaveShutdownChannel, and TestCloseCompletesPendingProposals in
//     package cluster.
//   - Messages are limited in entries but not in bytes, and heartbeats queue behind
//     them. See fillMessage. TestLimitMessageSize, TestLeaderReadsOnlyWhatItSends.
//   - A leader accepts no commands for as long as the target of a leadership
//     transfer does not respond. Transport.TimeoutNow has a timeout.
//     TestTransferToUnreachableNode in package cluster/simulation.
//   - Installing the leader's snapshot deletes acknowledged entries that follow it.
//     See store.DeleteRange. TestSnapshotKeepsLaterEntries,
//     TestSnapshotReplacesConflictingLog.
//   - After a snapshot, a follower cannot match the entry that precedes its log,
//     and is sent the snapshot again. See store.GetLog.
//     TestEntriesAfterSnapshotCanBeResent.
//   - A snapshot replaces the configuration of later entries. See
//     store.checkNoLaterConfiguration. TestSnapshotKeepsLaterConfiguration.
//   - An old snapshot from a leader, or a slow local one, supersedes a newer one.
//     See sink.Close. TestOlderSnapshotIsRejected, TestOvertakenSnapshotIsDropped.
//   - A leader repeats a rejected snapshot for ever. See receiver.
//     TestFollowerAheadOfSnapshotCatchesUp.
//   - A crash during the installation of a snapshot leaves the old log. See
//     store.initBase. TestInterruptedInstallationIsCompleted.
//   - An interrupted bootstrap cannot be repeated. See UndoPartialBootstrap.
//     TestInterruptedBootstrapIsReset.
//   - Raft panics when the log fails. store.abort exits the goroutine instead.
//     TestCorruptNodeIsRebuilt in package cluster.
//   - Raft logs errors that it recovers from by itself. See Quiet.
//     TestQuietLogLevels.
//   - A leader does not expose its followers' progress. See Followers.
//     TestUnresponsiveFollowerLag in package cluster.
//
// Two further rules are specific to treenode. First, a follower's response reaches
// Raft only once this node has the entries on its own disk (Hooks.Written).
// logstore.Ahead requires that, and TestCommitWaitsForLeaderDisk
// in package cluster covers it. Second, a server that has never been in a
// configuration does not vote (Storage.MayVote), because the server that it
// replaces may have voted in the same term.
//
// # Known limits
//
// A follower cannot recognize every mixed message, so a deposed leader of an earlier
// release can still send one.
//
// A follower acknowledges the entries that its snapshot covers without comparing them. That is
// wrong if a majority was rolled back unnoticed (see package witness), and has reused their indexes.
//
// If a connection to a follower breaks while its address is changing, the library
// may garble that address in a log message. The race detector is configured to
// ignore this (.ci/race-known).
//
// A leader whose process is back within the heartbeat timeout, or whose port is
// behind a proxy, is replaced no sooner than a silent one.
//
// Some workarounds depend on the library's internal names: functions on the call
// stack (caller) and a field of its futures (EndWith). If a new version renames
// them, the code still compiles, but TestCallStackNamesExist,
// TestUnreadableSnapshotStopsFollower, TestLeaderReadsOnlyWhatItSends or
// TestFuturesHaveShutdownChannel fails.
//
// Package replica watches for a leadership transfer that hangs (issue 696) and
// stops the node. It also avoids a transfer to a follower that may still have the
// previous one queued, because Raft would block on that queue and accept no
// commands meanwhile.
package raftfix
