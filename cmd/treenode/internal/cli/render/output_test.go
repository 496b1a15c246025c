package render

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"
)

// Tables fit 80 columns by default. Words are never split, and -o wide keeps each row on one line.
func TestTableFits(t *testing.T) {
	classes := strings.Repeat("CUSTOM_RESOURCE_CLASS ", 6)
	rows := [][]string{{"host-1", strings.Repeat("x", 36), classes}, {"host-2", "-", "VCPU"}}
	header := []string{"name", "uuid", "inventories"}
	for _, c := range []struct {
		wide  bool
		lines int
		uuids bool
	}{{false, 4, false}, {true, 3, true}} {
		var out bytes.Buffer
		if err := Table(&Page{Writer: &out, Wide: c.wide}, header, rows, "uuid"); err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if len(lines) != c.lines || strings.Contains(out.String(), rows[0][1]) != c.uuids || strings.Count(out.String(), "CUSTOM_RESOURCE_CLASS") != 6 {
			t.Errorf("wide %v:\n%s", c.wide, out.String())
		}
		for _, line := range lines {
			if !c.wide && utf8.RuneCountInString(line) > DefaultWidth {
				t.Errorf("%d columns: %s", utf8.RuneCountInString(line), line)
			}
		}
	}
}
