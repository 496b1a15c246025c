package cmdutil

import (
	"strings"
	"time"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

// SinceHelp is the help text of --since.
const SinceHelp = "a duration (90m, 24h, 7d) or a time (2026-01-31, \"2026-01-31 12:00\", 12:00), local unless it has a zone"

// maxClockSkew is how far in the future --since may be. Users copy times from nodes whose clocks
// may be ahead.
const maxClockSkew = 5 * time.Minute

// ParseRecent parses --since and validates --last.
func ParseRecent(since string, last int) (from time.Time, err error) {
	now := time.Now()
	if from, err = parseSince(since, now); err == nil {
		err = rejectFuture(from, now)
	}
	if err == nil && last < 0 {
		err = Usagef("--last: %d must not be negative", last)
	}
	return from, err
}

// ParsePeriod parses --since, which must not be empty, and --until. An empty until gives the zero time.
func ParsePeriod(since, until string) (from, to time.Time, err error) {
	if since == "" {
		return from, to, Usagef("--since is empty; give a duration, such as 30d, or a date")
	}
	if from, err = ParseRecent(since, 0); err != nil || until == "" {
		return from, to, err
	}
	to, ok := parseTime(until, time.Now())
	switch {
	case !ok:
		err = Usagef("--until: %q is not a duration (7d) or a time (2026-01-31)", until)
	case !to.After(from):
		err = Usagef("--until: %s is not after --since, which is %s", render.Timestamp(to), render.Timestamp(from))
	}
	return from, to, err
}

// parseSince parses a time, or a duration before now.
func parseSince(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, ok := parseTime(text, now)
	if !ok {
		return t, Usagef("--since: %q is not a duration (24h, 7d) or a time (2026-01-31, \"2026-01-31 12:00\", 2026-01-31T12:00:00Z)", text)
	}
	return t, nil
}

// rejectFuture returns a usage error if since is in the future.
func rejectFuture(since, now time.Time) error {
	if since.After(now.Add(maxClockSkew)) {
		return Usagef("--since: %s is in the future; the current time is %s", render.Timestamp(since), render.Timestamp(now))
	}
	return nil
}

func parseTime(text string, now time.Time) (t time.Time, ok bool) {
	midnight := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, now.Location())
	switch text {
	case "now":
		return now, true
	case "today":
		return midnight, true
	case "yesterday":
		return midnight.AddDate(0, 0, -1), true
	}
	if ago, err := input.Duration(text); err == nil {
		return now.Add(-ago), ago >= 0
	}
	for _, day := range []string{"2006-01-02T", "2006-01-02 "} {
		for _, clock := range []string{"15:04:05", "15:04"} {
			for _, zone := range []string{"", "Z07:00", " Z07:00", "Z0700", " Z0700"} {
				if t, err := time.ParseInLocation(day+clock+zone, text, now.Location()); err == nil {
					return t, true
				}
			}
		}
	}
	if utc, named := strings.CutSuffix(text, " UTC"); named {
		return parseTime(utc+"Z", now)
	}
	if t, err := time.ParseInLocation(time.DateOnly, text, now.Location()); err == nil {
		return t, true
	}
	for _, clock := range []string{"15:04:05", "15:04"} {
		if t, err := time.Parse(clock, text); err == nil {
			return time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), 0, now.Location()), true
		}
	}
	return time.Time{}, false
}
