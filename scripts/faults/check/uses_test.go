package check

import (
	"slices"
	"testing"
)

func TestUses(t *testing.T) {
	for _, c := range []struct {
		name, log string
		reuses    int
		want      []Rule
	}{
		{"cleaned in between", "soiled b x 1\nsoiled b x 2\ncleaned b c 0\nsoiled b y 3\n", 1, nil},
		{"not cleaned", "soiled b x 1\nsoiled b y 99\n", 0, []Rule{RuleDirty}},
		{"another board cleaned", "soiled b x 1\ncleaned a c 0\nsoiled b y 2\n", 0, []Rule{RuleDirty}},
		{"used on after the cleaning", "soiled b x 1\ncleaned b c 0\nsoiled b x 2\nsoiled b y 3\n", 0, []Rule{RuleDirty}},
		{"rested", "used a x 1\nused a x 2\nused a y 12\n", 1, nil},
		{"rest counts from the end", "used a x 1\nused a x 5\nused a y 14\n", 0, []Rule{RuleUnrested}},
		{"incomplete line", "used a x 100\nused a y 1", 0, nil},
	} {
		report, err := Uses(c.log, 10)
		var got []Rule
		for _, f := range report.Findings {
			got = append(got, f.Rule)
		}
		if reuses := report.AfterCleaning + report.AfterRest; err != nil || reuses != c.reuses || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %d reuses, the findings %v and error %v, want %d and %v", c.name, reuses, got, err, c.reuses, c.want)
		}
	}
	for _, log := range []string{"soiled x 1\n", "washed b x 1\n"} {
		if _, err := Uses(log, 10); err == nil {
			t.Errorf("Uses(%q) returned no error, want one", log)
		}
	}
}
