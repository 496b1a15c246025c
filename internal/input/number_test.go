package input_test

import (
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/input"
)

func TestWhole(t *testing.T) {
	for text, want := range map[string]int64{
		"010": 10, "0": 0, "00": 0, "+8": 8, "-3": -3, "\u22123": -3, " 12\u00a0": 12, "16,384": 16384, "1_000_000": 1000000, "12'345": 12345, "9 000": 9000,
		"1e3": 1000, "1.5E3": 1500, "8.0": 8, "0x1F": 31, "0b101": 5, "0o17": 15, "9223372036854775807": 9223372036854775807,
	} {
		if got, err := input.Integer(text); err != nil || got != want {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
	for text, wantErr := range map[string]string{
		"": "", "x": "", "8x": "", "nan": "", "inf": "", "1,00": "write 1.00", "1,5": "write 1.5", "0,500": "write 0.500", "012,345": "", "1.000": "1000 or 1.0",
		"1.234.567": "", "1,234_567": "", "2.5": "", "1e99": "too large", "9223372036854775808": "too large", ".": "", "--1": "", "+-1": "", "1e": "",
		strings.Repeat("9", 1000): "",
	} {
		if got, err := input.Integer(text); err == nil || !strings.Contains(err.Error(), wantErr) || !strings.Contains(err.Error(), "a whole number is needed") {
			t.Errorf("%q: %d, %v; want %q", text, got, err, wantErr)
		}
	}
}

func TestRatio(t *testing.T) {
	for text, want := range map[string]float64{"1.500": 1.5, "16": 16, ".5": 0.5, "4.": 4, "+2.25": 2.25, "1e3": 1000, "2.5e-1": 0.25, "0.1": 0.1} {
		if got, err := input.Ratio(text); err != nil || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"1,5", "1,500", "1,000,000", "NaN", "Infinity", "", "1.5x", "0,5"} {
		if got, err := input.Ratio(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "30s": 30 * time.Second, "1h30m": 90 * time.Minute, "7d": 168 * time.Hour, "1.5h": 90 * time.Minute, "1.500s": 1500 * time.Millisecond,
		"2 weeks": 336 * time.Hour, "1 day 6 hours": 30 * time.Hour, "-5m": -5 * time.Minute, "7D": 168 * time.Hour, "100us": 100 * time.Microsecond,
	} {
		if got, err := input.Duration(text); err != nil || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for text, wantErr := range map[string]string{
		"": "such as", "90": "write 90s", "5M": "not a unit of time", "1,5h": "write 1.5", "7 dogs": "dogs", "h": "", "1h 5": "", "999999y": "too long", "1mo": "mo",
	} {
		if got, err := input.Duration(text); err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%q: %v, %v; want %q", text, got, err, wantErr)
		}
	}
}

// If both Duration and time.ParseDuration accept an input, they agree.
func FuzzDurationMatchesStdlib(f *testing.F) {
	for _, text := range []string{"1h5m", "0.1", "12", "1e5", "-.5s", "true"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		want, stdErr := time.ParseDuration(text)
		if got, err := input.Duration(text); stdErr == nil && err == nil && got.Round(time.Microsecond) != want.Round(time.Microsecond) {
			t.Errorf("%q: %v, and was %v", text, got, want)
		}
	})
}
