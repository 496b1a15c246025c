package statuscmd

import (
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// formatWarnings returns the lines that follow a status, or "".
func formatWarnings(warnings []string) string {
	if len(warnings) == 0 {
		return ""
	}
	var b strings.Builder
	for _, w := range warnings {
		b.WriteString("\nwarning: " + treeview.Printable(w))
	}
	return b.String() + "\nAn administrator can run \"treenode doctor\" for advice.\n"
}
