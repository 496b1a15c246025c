package process

import (
	"slices"
	"syscall"
	"testing"
)

// The supervisor has no command, so no signal is sent.
func TestForwardedSIGTERMIsRememberedAmongOtherSignals(t *testing.T) {
	for _, signals := range [][]syscall.Signal{
		{syscall.SIGTERM, syscall.SIGCONT}, {syscall.SIGHUP, syscall.SIGTERM}, {syscall.SIGINT, syscall.SIGHUP, syscall.SIGUSR1},
	} {
		var s Supervisor
		for _, sig := range signals {
			s.handle(message{kind: msgSignal, value: int64(sig)}, true)
		}
		if got, want := s.wasTerminated(), slices.Contains(signals, syscall.SIGTERM); got != want {
			t.Errorf("after %v: got terminated = %t, want %t", signals, got, want)
		}
	}
}
