package lint

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var command = regexp.MustCompile(`^(\$ )?(treenode|go|curl|openstack|scripts/\S+|systemctl|apt|kubectl) `)

// commandFindings are the commands of a page that no test runs: in a block that is neither
// of "sh" (scripts/manual) nor of "console" (the command line's own tests). An example that
// leaves something to its reader ("…") is none.
func commandFindings(document, content string) []string {
	var found []string
	inside, plain := false, false
	for i, line := range strings.Split(content, "\n") {
		words := strings.TrimSpace(line)
		if kind, fence := strings.CutPrefix(words, "```"); fence {
			inside = !inside
			plain = inside && kind != "console" && kind != "go" && kind != "sh" && !strings.HasPrefix(kind, "sh ")
			continue
		}
		if plain && command.MatchString(words) && !strings.Contains(words, "…") {
			found = append(found, fmt.Sprintf("%s:%d: the command is in no block of \"sh\" or \"console\", so that nothing tries it", document, i+1))
		}
	}
	return found
}

// Every command of the manual is run by a test, or its block explains why not.
func TestCommands(t *testing.T) {
	dir := root(t)
	script, err := os.ReadFile(filepath.Join(dir, "scripts", "manual"))
	if err != nil {
		t.Fatal(err)
	}
	_, pages, _ := strings.Cut(string(script), "\nreadonly pages=(")
	pages, _, _ = strings.Cut(pages, ")")
	for _, document := range files(t) {
		if !strings.HasPrefix(document, "docs/") || !strings.HasSuffix(document, ".md") {
			continue
		}
		content, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(document)))
		if err != nil {
			t.Fatal(err)
		}
		reportFindings(t, commandFindings(document, string(content)))
		if strings.Contains(string(content), "```sh\n") && !slices.Contains(strings.Fields(pages), document) {
			t.Errorf("%s has commands, and scripts/manual does not play that page", document)
		}
	}
}

func TestCommandFindings(t *testing.T) {
	wantFindings(t, commandFindings("a.md", "```go\ngo f()\n```\n"), nil)
	wantFindings(t, commandFindings("a.md", "```\ntreenode tree\n```\n```sh\ntreenode tree\n```\n"), []string{"a.md:2"})
	wantFindings(t, commandFindings("a.md", "treenode tree\n```console\n$ treenode tree\n```\n```\ntreenode serve … --x\n```\n"), nil)
}
