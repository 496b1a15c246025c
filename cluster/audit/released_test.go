package audit

import "testing"

// The JSON of "treenode audit verify" has no code for a changed line, so scripts compare its reason.
func TestChecksumReasonIsAsReleased(t *testing.T) {
	const want = "it was changed: it does not have its own checksum"
	if got := errChecksum.Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
