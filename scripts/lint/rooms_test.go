package lint

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// roomFindings compares the table of rooms in docs/architecture.md with the packages
// that there are. A room has a row that begins with it, or is named in the row of one
// above it by the rest of its path.
func roomFindings(page string, rooms []string) []string {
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
	for _, room := range rooms {
		_, named := rows[room]
		for above := room; above != "."; above = filepath.ToSlash(filepath.Dir(above)) {
			there[above] = true
			named = named || strings.Contains(rows[above], "`"+strings.TrimPrefix(room, above+"/")+"`")
		}
		if !named {
			found = append(found, "docs/architecture.md has no row for "+room+": say what its one job is")
		}
	}
	for room := range rows {
		if !there[room] {
			found = append(found, "docs/architecture.md has a row for "+room+", which is no package")
		}
	}
	return found
}

func TestRooms(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root(t), "docs", "architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	rooms, _, _ := strings.Cut(string(page), "\n## The path of a claim")
	var all []string
	for _, p := range packages(t) {
		all = append(all, p.room())
	}
	complain(t, roomFindings(rooms, all))
}

func TestRoomFindings(t *testing.T) {
	page := "| package | job |\n|---|---|\n| `a`, `b/c` | `d` and `e/f` |\n"
	wantFindings(t, roomFindings(page, []string{"a", "a/d", "a/e/f", "b/c"}), nil)
	wantFindings(t, roomFindings(page, []string{"a", "a/f", "b/c"}), []string{"no row for a/f"})
	wantFindings(t, roomFindings(page, []string{"a"}), []string{"b/c, which is no package"})
}
