package client

import (
	"testing"
	"testing/synctest"
	"time"
)

// On a busy machine, a test in virtual time can take more real time than virtual time. Holds must not age by that.
func TestRenewerIgnoresRealTimeInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRenewer()
		time.Sleep(time.Microsecond)
		for range 1000 {
			if got := r.now(); got != time.Microsecond {
				t.Fatalf("now() = %v, want %v", got, time.Microsecond)
			}
		}
	})
}
