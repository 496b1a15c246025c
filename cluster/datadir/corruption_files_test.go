package datadir

import (
	"syscall"
	"testing"
)

func TestLackOfFileDescriptorsIsNotCorruption(t *testing.T) {
	for cause, want := range map[error]bool{syscall.EMFILE: false, syscall.ENFILE: false, syscall.EIO: true} {
		if got := AsCorruption(&CorruptionError{Reason: "the file can't be read", Err: cause}) != nil; got != want {
			t.Errorf("%v: got damage: %t, want %t", cause, got, want)
		}
	}
}
