package setupcmd

import "testing"

func TestNormalizeAddress(t *testing.T) {
	for text, want := range map[string]string{
		"00000000:3B:00.0": "0000:3b:00.0", "0000:3b:00.0": "0000:3b:00.0", "3b:00.0": "0000:3b:00.0",
		"00000009:01:00.0": "0009:01:00.0", "10": "10", "GPU-Ab": "GPU-Ab",
	} {
		if got := normalizeAddress(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
