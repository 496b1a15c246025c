package gpu

import "testing"

func TestUnclaimedReasonRoundTrip(t *testing.T) {
	for want, p := range map[string]Process{
		"in use without a claim by eva (pid 4711, python)":        {PID: 4711, User: "eva", Program: "python"},
		"in use without a claim by an unknown user (pid 7, ?)":    {PID: 7},
		"in use without a claim by 1003 (pid 9, a (pid 1, b), c)": {PID: 9, User: "1003", Program: "a (pid 1, b), c"},
		"in use without a claim: its memory is over half full":    FullMemory,
	} {
		if got, ok := ParseUnclaimed(want); p.UnclaimedReason() != want || !ok || got != p {
			t.Errorf("%+v is written as %q; %q is read as %+v, %v", p, p.UnclaimedReason(), want, got, ok)
		}
	}
	for _, reason := range []string{"", "missing from the machine", "in use without a claim by eva"} {
		if p, ok := ParseUnclaimed(reason); ok {
			t.Errorf("%q is read as %+v", reason, p)
		}
	}
}
