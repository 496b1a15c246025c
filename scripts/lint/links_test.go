package lint

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var link = regexp.MustCompile(`\]\(([^)\s]+)\)`)

// linkFindings checks the relative links of one Markdown document; headings is asked
// with paths relative to the repository's root, and knows the headings of what is there.
func linkFindings(document, content string, headings func(string) (map[string]bool, bool)) []string {
	var found []string
	for i, line := range strings.Split(content, "\n") {
		for _, m := range link.FindAllStringSubmatch(line, -1) {
			if strings.Contains(m[1], ":") { // an external link
				continue
			}
			target, heading, _ := strings.Cut(m[1], "#")
			to := document
			if target != "" {
				to = path.Join(path.Dir(document), target)
			}
			have, there := headings(to)
			switch {
			case !there:
				found = append(found, fmt.Sprintf("%s:%d: links to %s, which is not there", document, i+1, target))
			case heading != "" && have != nil && !have[heading]:
				found = append(found, fmt.Sprintf("%s:%d: links to #%s, and %s has no such heading", document, i+1, heading, to))
			}
		}
	}
	return found
}

func TestLinks(t *testing.T) {
	dir, checked := root(t), 0
	for _, document := range files(t) {
		if !strings.HasSuffix(document, ".md") {
			continue
		}
		content, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(document)))
		if err != nil {
			t.Fatal(err)
		}
		checked++
		reportFindings(t, linkFindings(document, string(content), func(p string) (map[string]bool, bool) {
			text, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(p)))
			if err != nil {
				_, err = os.Stat(filepath.Join(dir, filepath.FromSlash(p))) // a directory
				return nil, err == nil
			}
			if !strings.HasSuffix(p, ".md") {
				return nil, true
			}
			return headingsOf(string(text)), true
		}))
	}
	if checked == 0 {
		t.Fatal("no document seen: nothing was checked")
	}
}

var (
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	linked      = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
)

// headingsOf are the headings of a Markdown document, as links have them.
func headingsOf(content string) map[string]bool {
	all, code := map[string]bool{}, false
	for line := range strings.Lines(content) {
		if strings.HasPrefix(line, "```") {
			code = !code
		}
		if code || !strings.HasPrefix(line, "#") {
			continue
		}
		all[anchorOf(strings.TrimLeft(line, "#"))] = true
	}
	return all
}

// anchorOf returns the anchor that GitHub gives a heading.
func anchorOf(heading string) string {
	words := linked.ReplaceAllString(strings.TrimSpace(heading), "$1")
	words = notInAnchor.ReplaceAllString(strings.ToLower(words), "")
	return strings.ReplaceAll(words, " ", "-")
}

func TestLinkFindings(t *testing.T) {
	exists := func(p string) (map[string]bool, bool) {
		headings := headingsOf("# Nova's `b`\n```\n# no\n```\n## b\n")
		return headings, p == "LICENSE" || p == "docs/a.md" || p == "README.md"
	}
	wantFindings(t, linkFindings("README.md", "[a](docs/a.md#novas-b)\n[a](docs/a.md#no)\n[h](#gone)", exists),
		[]string{"README.md:2: links to #no", "README.md:3: links to #gone"})
	wantFindings(t, linkFindings("README.md", "[l](LICENSE) [a](docs/a.md#b) [h](#b) [w](https://example.org/x)", exists), nil)
	wantFindings(t, linkFindings("docs/a.md", "[l](../LICENSE)\n[x](../gone.md)", exists), []string{"docs/a.md:2: links to ../gone.md"})
	wantFindings(t, linkFindings("README.md", "[l](LICENSE), [x](docs/gone.md) and [a](docs/a.md)", exists), []string{"docs/gone.md"})
}
