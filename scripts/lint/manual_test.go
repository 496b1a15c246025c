package lint

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const indexPage = "docs/README.md"

// manual maps the path of each file below docs to its content.
type manual map[string]string

func readText(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root(t), filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func readManual(t *testing.T) manual {
	t.Helper()
	m := manual{}
	for _, name := range files(t) {
		if strings.HasPrefix(name, "docs/") {
			m[name] = readText(t, name)
		}
	}
	if m[indexPage] == "" {
		t.Fatalf("got no %s, want the manual's index", indexPage)
	}
	return m
}

// citation matches the path of a file of the manual. A section may come with it in three forms:
// `"Section" in PATH`, `PATH#section` and `PATH, "Section"`. In Go source, the quotes are escaped.
var citation = regexp.MustCompile(`(?:"([A-Z][^"\\]*)\\?" in )?\b(docs/[\w/-]+\.\w+)(?:#([\w-]+)|, \\?"([A-Z][^"\\]*)\\?")?`)

// citationFindings reports the pages and sections that a file names and the manual lacks.
func (m manual) citationFindings(name, content string) []string {
	var found []string
	for i, line := range strings.Split(content, "\n") {
		if !strings.Contains(line, "docs/") {
			continue
		}
		for _, match := range citation.FindAllStringSubmatch(line, -1) {
			page, exists := m[match[2]]
			if !exists {
				found = append(found, fmt.Sprintf("%s:%d: names %s, which does not exist", name, i+1, match[2]))
				continue
			}
			for _, heading := range []string{match[1], match[3], match[4]} {
				if heading != "" && !headingsOf(page)[anchorOf(heading)] {
					found = append(found, fmt.Sprintf("%s:%d: names the section %q, which %s lacks", name, i+1, heading, match[2]))
				}
			}
		}
	}
	return found
}

// Every page and section that a message, alert, help text, comment or script names exists.
func TestCitations(t *testing.T) {
	m := readManual(t)
	madeUpPages := []string{"scripts/lint/links_test.go", "scripts/lint/manual_test.go"}
	for _, name := range files(t) {
		if !slices.Contains(madeUpPages, name) {
			reportFindings(t, m.citationFindings(name, readText(t, name)))
		}
	}
}

func TestCitationFindings(t *testing.T) {
	m := manual{"docs/using/a.md": "# A\n\n## It can't start\n"}
	for source, want := range map[string][]string{
		`"see docs/using/a.md, \"It can't start\""`:     nil,
		`see "It can't start" in docs/using/a.md.`:      nil,
		`docs/using/a.md#it-cant-start`:                 nil,
		`(see docs/a.md)`:                               {"x.go:1: names docs/a.md"},
		`"see docs/using/a.md, \"Gone\""`:               {`section "Gone"`},
		`"see \"Gone\" in docs/using/a.md"`:             {`section "Gone"`},
		`/usr/share/doc/treenode/docs/using/a.md#later`: {`section "later"`},
	} {
		t.Run(source, func(t *testing.T) { wantFindings(t, m.citationFindings("x.go", source), want) })
	}
}

var titleLine = regexp.MustCompile(`(?m)^# (.*)$`)

// pageFindings reports the pages whose title does not begin with the words of their file's name, and those
// that the index does not list under their title. Both ignore a subtitle after a colon.
func (m manual) pageFindings() []string {
	var found []string
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if name == indexPage || path.Ext(name) != ".md" {
			continue
		}
		match := titleLine.FindStringSubmatch(m[name])
		if match == nil {
			found = append(found, name+" has no title")
			continue
		}
		title, _, _ := strings.Cut(match[1], ":")
		words := strings.TrimSuffix(path.Base(name), ".md")
		if !strings.HasPrefix(anchorOf(title)+"-", words+"-") {
			found = append(found, fmt.Sprintf("%s has the title %q, want one that begins with %q", name, title, words))
		}
		entry := fmt.Sprintf("[%s](%s)", title, strings.TrimPrefix(name, "docs/"))
		if !strings.Contains(strings.ToLower(m[indexPage]), strings.ToLower(entry)) {
			found = append(found, fmt.Sprintf("%s lacks %s", indexPage, entry))
		}
	}
	return found
}

func TestTitlesAndIndex(t *testing.T) {
	reportFindings(t, readManual(t).pageFindings())
}

func TestPageFindings(t *testing.T) {
	m := manual{
		indexPage:              "[Run jobs](using/run.md) [tutorial](tutorial.md) [Troubleshooting](trouble.md)",
		"docs/tutorial.md":     "# Tutorial: a farm\n",
		"docs/trouble.md":      "# Troubleshooting\n",
		"docs/untitled.md":     "## Section\n",
		"docs/using/run.md":    "# Run jobs\n",
		"docs/using/web-ui.md": "# Web UI\n",
		"docs/using/ui.png":    "",
	}
	wantFindings(t, m.pageFindings(), []string{`begins with "trouble"`, "untitled.md has no title", "lacks [Web UI](using/web-ui.md)"})
}

// The README makes its strongest claim only with a link to the exceptions.
func TestGuarantees(t *testing.T) {
	const page = "docs/reference/guarantees.md"
	readme := readText(t, "README.md")
	if claim := "nothing is ever given out twice ([exceptions](" + page + "#exceptions))"; !strings.Contains(readme, claim) {
		t.Errorf("README.md lacks %q", claim)
	}
}
