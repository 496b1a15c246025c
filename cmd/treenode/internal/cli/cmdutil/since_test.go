package cmdutil

import (
	"strings"
	"testing"
	"time"
)

func TestSince(t *testing.T) {
	zone := time.FixedZone("here", 2*3600)
	now := time.Date(2026, 1, 31, 14, 30, 0, 0, zone)
	for text, want := range map[string]string{
		"24h": "2026-01-30T12:30:00Z", "90m": "2026-01-31T11:00:00Z", "1.5h": "2026-01-31T11:00:00Z", "0": "2026-01-31T12:30:00Z",
		"2d": "2026-01-29T12:30:00Z", "1w": "2026-01-24T12:30:00Z", "1d12h": "2026-01-30T00:30:00Z",
		"now": "2026-01-31T12:30:00Z", "today": "2026-01-30T22:00:00Z", "yesterday": "2026-01-29T22:00:00Z",
		"2026-01-30": "2026-01-29T22:00:00Z", "2026-01-30 08:00": "2026-01-30T06:00:00Z", "2026-01-30T08:00:30": "2026-01-30T06:00:30Z",
		"2026-01-30T08:00:00Z": "2026-01-30T08:00:00Z", "2026-01-30T08:00:00.5+01:00": "2026-01-30T07:00:00Z", "2026-01-30 08:00 +0100": "2026-01-30T07:00:00Z",
		"2026-01-30 08:00:00Z": "2026-01-30T08:00:00Z", "2026-01-30 08:00 UTC": "2026-01-30T08:00:00Z", "08:15": "2026-01-31T06:15:00Z",
		"Yesterday": "2026-01-29T22:00:00Z", " TODAY ": "2026-01-30T22:00:00Z", "Now": "2026-01-31T12:30:00Z", "2 hours ago": "2026-01-31T10:30:00Z",
		"2026/01/04": "2026-01-03T22:00:00Z", "2026-1-4": "2026-01-03T22:00:00Z", "2026.1.4": "2026-01-03T22:00:00Z", "20260104": "2026-01-03T22:00:00Z",
		"4 jan 2026": "2026-01-03T22:00:00Z", "January 4, 2026": "2026-01-03T22:00:00Z", "04-Jan-2026": "2026-01-03T22:00:00Z",
		"2026/1/4  8:00": "2026-01-04T06:00:00Z", "2026-01-30t08:00:00z": "2026-01-30T08:00:00Z", "yesterday 3pm": "2026-01-30T13:00:00Z", "8:15 am": "2026-01-31T06:15:00Z",
		"2026-01-31T14:34:00+02:00": "2026-01-31T12:34:00Z", // as a node prints it
	} {
		if have, err := parseSince(text, now); err != nil || have.UTC().Format(time.RFC3339) != want {
			t.Errorf("%s: %v %v, want %s", text, have, err, want)
		}
	}
	for text, want := range map[string]string{
		"-24h": "not a duration", "10": "not a duration", "2026-13-01": "not a duration", "last week": "not a duration",
		"01/04/2026": "write the year first", "4.1.26": "write the year first", "26-01-04": "write the year first", "2026-2-30": "not a duration", " ": "not a duration",
		"2026-02-01": "in the future", "15:30": "in the future", "2026-01-31T14:30:00Z": "in the future",
	} {
		have, err := parseSince(text, now)
		if err == nil {
			err = rejectFuture(have, now)
		}
		if err == nil || !strings.HasPrefix(err.Error(), "--since: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v %v, want %q", text, have, err, want)
		}
	}
}
