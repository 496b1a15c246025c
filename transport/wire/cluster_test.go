package wire

import "testing"

func TestReadyNoLeader(t *testing.T) {
	for ready, want := range map[Ready]bool{
		{Code: CodeNoLeader, Reason: "any text"}:         true,
		{Code: CodeNotReady, Reason: "no_leader: cause"}: false,
		{Reason: "no_leader: no leader is known"}:        false,
		{Reason: "not_ready: the node is starting"}:      false,
	} {
		if got := ready.NoLeader(); got != want {
			t.Errorf("%+v: NoLeader() = %v, want %v", ready, got, want)
		}
	}
}
