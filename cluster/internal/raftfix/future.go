package raftfix

import (
	"reflect"

	"github.com/hashicorp/raft"
)

// EndWith makes a hashicorp/raft future fail with raft.ErrRaftShutdown once end is
// closed. It must be called before any goroutine waits for the future.
//
// At shutdown, the library abandons the futures in its queues for the leader loop
// and the state machine (applyCh, fsmMutateCh, leadershipTransferCh), so goroutines
// that wait for them block forever. Every future has a field for a shutdown
// channel, but the library sets it only for internal futures, and exports neither
// the types nor a setter. EndWith therefore uses reflection.
// TestFuturesHaveShutdownChannel fails if a new version drops the field.
//
// No result is lost as long as end is closed after Raft's goroutines have exited.
func EndWith[F raft.Future](future F, end chan struct{}) F {
	setShutdownCh(future, end)
	return future
}

// setShutdownCh sets the future's shutdown channel. It returns false if a future that may still be
// pending has no such field.
func setShutdownCh(future raft.Future, end chan struct{}) bool {
	v := reflect.ValueOf(future)
	if v.Kind() != reflect.Pointer { // raft's errorFuture, which is already complete
		return true
	}
	field := v.Elem().FieldByName("ShutdownCh")
	if !field.IsValid() || !field.CanSet() || field.Type() != reflect.TypeOf(end) {
		return false
	}
	field.Set(reflect.ValueOf(end))
	return true
}
