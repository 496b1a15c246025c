package limittext

import "testing"

func TestSeconds(t *testing.T) {
	for seconds, want := range map[int64]string{0: "0s", 30: "30s", 600: "10m", 610: "10m10s", 5400: "1h30m", 36000: "10h"} {
		if got := Seconds(seconds); got != want {
			t.Errorf("Seconds(%d) = %q, want %q", seconds, got, want)
		}
	}
}
