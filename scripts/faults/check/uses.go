package check

import (
	"fmt"
	"strings"
	"time"
)

// The events in the log that Uses reads.
const (
	Soiled  = "soiled"  // a job uses a thing that needs cleaning
	Used    = "used"    // a job uses a thing that needs a rest
	Cleaned = "cleaned" // a cleaning has succeeded
)

// The rules that Uses checks.
const (
	RuleDirty    Rule = "job gets a dirty thing"
	RuleUnrested Rule = "job gets a resting id"
)

// UseReport is the result of Uses.
type UseReport struct {
	// AfterCleaning and AfterRest count how often a thing has passed to another job as it should.
	AfterCleaning, AfterRest int
	Findings                 []Finding
}

// Uses checks that each thing was cleaned, or has rested, between the uses of two jobs. Each line of the log has an event, a
// thing, a job and a Unix time in nanoseconds. An incomplete last line is ignored, since the log may still grow.
func Uses(log string, rest time.Duration) (UseReport, error) {
	type use struct {
		job     string
		at      time.Duration
		cleaned bool
	}
	var report UseReport
	last := map[string]use{}
	for line := range strings.Lines(log[:strings.LastIndexByte(log, '\n')+1]) {
		var event, thing string
		var now use
		if _, err := fmt.Sscanln(line, &event, &thing, &now.job, &now.at); err != nil {
			return report, fmt.Errorf("the line %q of the log of uses: %w", line, err)
		}
		before, wasUsed := last[thing]
		switch {
		case event != Soiled && event != Used && event != Cleaned:
			return report, fmt.Errorf("the line %q of the log of uses has an unknown event", line)
		case event == Cleaned:
			now.job, now.cleaned = before.job, true
		case !wasUsed || before.job == now.job:
		case event == Soiled && before.cleaned:
			report.AfterCleaning++
		case event == Soiled:
			report.Findings = append(report.Findings, Finding{Rule: RuleDirty, Text: fmt.Sprintf("%s got %s after %s, without a cleaning", now.job, thing, before.job)})
		case now.at-before.at >= rest:
			report.AfterRest++
		default:
			report.Findings = append(report.Findings, Finding{Rule: RuleUnrested, Text: fmt.Sprintf("%s got %s only %v after %s", now.job, thing, now.at-before.at, before.job)})
		}
		last[thing] = now
	}
	return report, nil
}
