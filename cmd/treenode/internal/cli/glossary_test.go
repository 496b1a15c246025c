package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	tableHeader = regexp.MustCompile(`(?m)^ *[A-Z%][A-Z% ]+$`)
	columnGap   = regexp.MustCompile(` {2,}`)
)

// The glossary explains every column that the everyday commands print.
func TestGlossaryExplainsColumns(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/glossary.md")
	if err != nil {
		t.Fatal(err)
	}
	n := newJobStore(t).Store
	succeed(t, n, "limit", "set", "vision", "PGPU=8")
	for _, line := range []string{
		"status -o wide", "find --gpus 1", "fit -f " + applied(t, "[{name: s, resources: VCPU=2}]"), "usage", "claim list -o wide",
		"jobs -o wide", "limit list", "provider list -o wide", "inventory list host-1", "device list host-1-gpu-0",
	} {
		out := succeed(t, n, strings.Fields(line)...)
		headers := tableHeader.FindAllString(out, -1)
		if len(headers) == 0 {
			t.Errorf("treenode %s: got no table, want one:\n%s", line, out)
		}
		for _, header := range headers {
			for _, column := range columnGap.Split(strings.TrimSpace(header), -1) {
				if !strings.Contains(string(page), "`"+column+"`") {
					t.Errorf("treenode %s prints the column %s, which docs/reference/glossary.md does not explain", line, column)
				}
			}
		}
	}
}
