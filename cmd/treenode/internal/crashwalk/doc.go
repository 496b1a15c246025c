// Package crashwalk tests that a crash or a disk error at any step leaves a node that starts.
// It has only tests, which need Linux 5.19 or later, and no privileges.
//
//	TEST_SLOW=1 go test -v ./cmd/treenode/internal/crashwalk -walk.percent=100
//
// A sequence, such as a restore, runs in a child process. A seccomp filter shows the test each call
// with which any thread creates, writes, flushes, renames or removes a file. A first run lists these
// steps. The sequence is then repeated for each step and fault:
//
//   - kill: the process is killed before the call.
//   - error: the call fails. The operation must report that, unless the file is advisory. Once the
//     process has ended, files lose what has not been flushed.
//   - power: the process is killed before a flush, and files lose what has not been flushed.
//
// After each run, the node must start, have every acknowledged write, accept another one, and leave
// a directory without damage. Each run is a subtest, which -run can select.
//
// The sequences "large" and "short disk" begin when a node deletes entries that Raft's compaction has
// left. After those, the older snapshot and the log must have every acknowledged write too.
//
// # Known limits
//
// A run has one fault. Reads never fail, and writes are never torn; package logstore tests those.
// Changes to directories are never lost: the first run only checks that each rename is flushed.
// Background work varies, so a run may not reach its step. The summary counts such runs.
// Nodes are opened with cluster.Open, without an API or an audit log, so no rebuild can hide a loss.
package crashwalk
