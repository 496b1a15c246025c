package render

import (
	"strings"
	"testing"
)

func TestCSVKeepsTextAsText(t *testing.T) {
	for cell, want := range map[string]string{
		"ann-marie": "ann-marie",
		"12.5":      "12.5",
		"a,b":       `"a,b"`,
		"=1+1":      "'=1+1",
		"+1":        "'+1",
		"-1+1":      "'-1+1",
		"@SUM(A1)":  "'@SUM(A1)",
		" =1":       "' =1",
		"＝1":        "'＝1",
		"a;=1":      "a;'=1",
		`a;"=1"`:    `"a;'""=1"""`,
		"\t=1":      `\t=1`,
		"a\n=1":     `a\n=1`,
		"\x1b[2J":   `\x1b[2J`,
	} {
		var b strings.Builder
		if err := CSV(&b, []string{"user"}, [][]string{{cell}}); err != nil || b.String() != "user\n"+want+"\n" {
			t.Errorf("%q: got %q, %v; want the cell %s", cell, b.String(), err, want)
		}
	}
}
