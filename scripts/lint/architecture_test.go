package lint

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/slowtest"
)

// architectureFindings compares the table of packages in docs/internals/architecture.md with the packages
// that there are. A package has a row that begins with it, or is named in the row of one
// above it by the rest of its path.
func architectureFindings(page string, relPaths []string) []string {
	var found []string
	rows := map[string]string{}
	for line := range strings.Lines(page) {
		cells := strings.Split(line, "|")
		if len(cells) != 4 || !strings.HasPrefix(cells[1], " `") {
			continue
		}
		for name := range strings.SplitSeq(cells[1], ",") {
			rows[strings.Trim(name, " `")] = cells[2]
		}
	}
	there := map[string]bool{}
	for _, relPath := range relPaths {
		_, named := rows[relPath]
		for above := relPath; above != "."; above = filepath.ToSlash(filepath.Dir(above)) {
			there[above] = true
			named = named || strings.Contains(rows[above], "`"+strings.TrimPrefix(relPath, above+"/")+"`")
		}
		if !named {
			found = append(found, "docs/internals/architecture.md has no row for "+relPath+": say what its one job is")
		}
	}
	for relPath := range rows {
		if !there[relPath] {
			found = append(found, "docs/internals/architecture.md has a row for "+relPath+", which is no package")
		}
	}
	return found
}

func TestArchitecturePage(t *testing.T) {
	slowtest.Skip(t)
	page, err := os.ReadFile(filepath.Join(root(t), "docs", "internals", "architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	relPaths, _, _ := strings.Cut(string(page), "\n## The path of a claim")
	var all []string
	for _, p := range packages(t) {
		all = append(all, p.relPath())
	}
	reportFindings(t, architectureFindings(relPaths, all))
}

func TestArchitectureFindings(t *testing.T) {
	page := "| package | job |\n|---|---|\n| `a`, `b/c` | `d` and `e/f` |\n"
	wantFindings(t, architectureFindings(page, []string{"a", "a/d", "a/e/f", "b/c"}), nil)
	wantFindings(t, architectureFindings(page, []string{"a", "a/f", "b/c"}), []string{"no row for a/f"})
	wantFindings(t, architectureFindings(page, []string{"a"}), []string{"b/c, which is no package"})
}
