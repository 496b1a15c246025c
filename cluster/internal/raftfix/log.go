package raftfix

import (
	"errors"
	"net"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// quietLogger reserves the error level for messages that an operator must act on.
// The library logs every failure as an error, including those that it retries by
// itself: an unreachable peer, a deferred snapshot, and anything caused by the node
// stopping.
type quietLogger struct {
	hclog.Logger
	stopped <-chan struct{}
	repeats *repeats
}

// Quiet wraps log for use by hashicorp/raft and its transport, lowering the level
// of errors that need no action, and of repeated messages about a lasting condition.
// stopped is closed when the node stops.
func Quiet(log hclog.Logger, stopped <-chan struct{}) hclog.Logger {
	return quietLogger{log, stopped, &repeats{log: log, stopped: stopped, active: map[condition]*repetition{}}}
}

// peerMessages concern calls to and from other nodes, whose availability is already
// shown in the node's status.
var peerMessages = []string{
	"failed to heartbeat to",
	"failed to appendEntries to",
	"failed to pipeline appendEntries",
	"failed to start pipeline replication to",
	"failed to send snapshot to",
	"failed to install snapshot",
	"failed to copy snapshot",
	"failed to receive whole snapshot",
	"failed to make requestVote RPC",
	"target does not support pre-vote RPC, treating as granted",
	"failed to decode incoming command",
	"failed to flush response",
}

// electionMessages are a normal part of every election.
var electionMessages = []string{"peer has newer term, stopping replication"}

// snapshotDeferredPrefix starts the error for a snapshot that Raft will retry.
const snapshotDeferredPrefix = "cannot take snapshot now"

// levelOf returns the level at which to log an error from the library.
func (l quietLogger) levelOf(msg string, args []any) hclog.Level {
	select {
	case <-l.stopped:
		return hclog.Debug
	default:
	}
	for _, arg := range args {
		err, ok := arg.(error)
		if errors.Is(err, errResigned) || errors.Is(err, errDeposed) {
			return hclog.Debug // the end of the leadership has been logged
		}
		if ok && (errors.Is(err, net.ErrClosed) || errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, raft.ErrRaftShutdown) || strings.HasPrefix(err.Error(), snapshotDeferredPrefix)) {
			return hclog.Debug // ErrLogNotFound only means that a follower gets a snapshot
		}
	}
	for _, known := range electionMessages {
		if strings.HasPrefix(msg, known) {
			return hclog.Info
		}
	}
	for _, known := range peerMessages {
		if strings.HasPrefix(msg, known) {
			return hclog.Warn
		}
	}
	return hclog.Error
}

// Error implements hclog.Logger.
func (l quietLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

// Warn implements hclog.Logger.
func (l quietLogger) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

// Info implements hclog.Logger.
func (l quietLogger) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

// Log implements hclog.Logger.
func (l quietLogger) Log(level hclog.Level, msg string, args ...any) {
	if level == hclog.Error {
		level = l.levelOf(msg, args)
	}
	if (level == hclog.Info || level == hclog.Warn) && l.repeats.isRepeat(msg, args) {
		level = hclog.Debug
	}
	l.Logger.Log(level, msg, args...)
}

// With implements hclog.Logger.
func (l quietLogger) With(args ...any) hclog.Logger {
	return quietLogger{l.Logger.With(args...), l.stopped, l.repeats}
}

// Named implements hclog.Logger.
func (l quietLogger) Named(name string) hclog.Logger {
	return quietLogger{l.Logger.Named(name), l.stopped, l.repeats}
}

// ResetNamed implements hclog.Logger.
func (l quietLogger) ResetNamed(name string) hclog.Logger {
	return quietLogger{l.Logger.ResetNamed(name), l.stopped, l.repeats}
}
