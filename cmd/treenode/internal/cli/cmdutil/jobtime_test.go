package cmdutil

import (
	"strings"
	"testing"
)

func TestJobTimeGivesEquivalentOfSlurmForms(t *testing.T) {
	for _, c := range []struct {
		text    string
		isLimit bool
		want    string
	}{
		{"480", true, ": write 480m or 8h for what Slurm reads as minutes"},
		{"30", true, ": write 30m for what Slurm reads as minutes"},
		{"30", false, ": write 30s for seconds, or 30m for minutes"},
		{"8:00", true, ": write 8m for what Slurm reads as minutes:seconds"},
		{"08:00:00", false, ": write 8h for what Slurm reads as hours:minutes:seconds"},
		{"+1:30:00", true, ": write +1h30m for what Slurm reads as hours:minutes:seconds"},
		{"1-12", true, ": write 1d12h for what Slurm reads as days-hours"},
		{"1-0:30", true, ": write 1d30m for what Slurm reads as days-hours:minutes"},
		{"2-00:00:00", true, ": write 2d for what Slurm reads as days-hours:minutes:seconds"},
		{"0:00:00", true, ": write 0"},
		{"8:", true, `not "8:"`},
		{"1:2:3:4", true, `not "1:2:3:4"`},
		{"999999999-00", true, `not "999999999-00"`},
		{"-5m", true, "must not be negative"},
	} {
		if _, err := JobTime(c.text, c.isLimit); err == nil || !strings.HasSuffix(err.Error(), c.want) {
			t.Errorf("JobTime(%q, %t): got the error %v, want one that ends in %q", c.text, c.isLimit, err, c.want)
		}
	}
}
