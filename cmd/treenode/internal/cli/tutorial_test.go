package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/servecmd"
)

// played are the documents whose commands are for the example farm, and how many each has
// at least.
var played = map[string]int{
	"../../../../docs/tutorial.md": 15, "../../../../docs/questions.md": 5,
	"../../../../docs/claims.md": 6, "../../../../README.md": 2,
}

// typed is one command of a document, with what it prints there.
type typed struct {
	line    string
	in      string // of <<'END'
	said    string
	from    int // lines of the document that said takes
	through int
}

// typedIn finds the commands in the console blocks of a document.
func typedIn(lines []string) []typed {
	var all []typed
	inside := false
	for i := 0; i < len(lines); i++ {
		switch line := lines[i]; {
		case strings.HasPrefix(line, "```"):
			inside = line == "```console"
		case inside && strings.HasPrefix(line, "$ "):
			c := typed{line: strings.TrimPrefix(line, "$ ")}
			if before, ok := strings.CutSuffix(c.line, " <<'END'"); ok {
				c.line = before
				for i++; lines[i] != "END"; i++ {
					c.in += lines[i] + "\n"
				}
			}
			c.from, c.through = i+1, i+1
			all = append(all, c)
		case inside && len(all) > 0:
			c := &all[len(all)-1]
			c.said += line + "\n"
			c.through = i + 1
		}
	}
	return all
}

// varies is what differs between two people who follow a document.
var varies = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|20\d\d-\d\d-\d\dT[0-9:.]+Z|127\.0\.0\.1:\d+|index \d+, revision \d+|since \d\d:\d\d|  \d+[sm]  +`)

func same(a, b string) bool {
	return varies.ReplaceAllString(a, "…") == varies.ReplaceAllString(b, "…")
}

// gpuFarm is a node with what "treenode dev --example gpu-farm" loads.
func gpuFarm(t *testing.T) *clienttest.Store {
	t.Helper()
	n := clienttest.New(t)
	c, err := client.New([]string{n.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := servecmd.LoadExample(t.Context(), c, "gpu-farm"); err != nil {
		t.Fatal(err)
	}
	return n
}

// Whoever types what the tutorial and the README say sees what they show. With -update,
// they show what is seen.
func TestTutorial(t *testing.T) {
	for path, least := range played {
		t.Run(filepath.Base(path), func(t *testing.T) { play(t, path, least) })
	}
}

func play(t *testing.T, path string, least int) {
	text, err := os.ReadFile(path) //nolint:gosec // a document
	if err != nil {
		t.Fatal(err)
	}
	n := gpuFarm(t)
	t.Setenv("TREENODE_ENDPOINTS", n.URL)
	lines := strings.Split(string(text), "\n")
	commands := typedIn(lines)
	if len(commands) < least {
		t.Fatalf("%d commands found", len(commands))
	}
	var shown []string
	at := 0
	for _, c := range commands {
		words := strings.Fields(c.line)
		if words[0] != "treenode" {
			t.Fatalf("%q is no command of treenode", c.line)
		}
		var out bytes.Buffer   // as in a terminal, both streams
		if words[1] == "run" { // a job takes over its process
			runJob(t, &out, &out, words[1:]...)
		} else {
			Main(words[1:], strings.NewReader(c.in), &out, &out)
		}
		if !same(out.String(), c.said) {
			if !*update {
				t.Errorf("$ %s\nprints\n%s\nand the document shows\n%s", c.line, out.String(), c.said)
			}
			shown = append(shown, lines[at:c.from]...)
			shown = append(shown, strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")...)
			at = c.through
		}
	}
	if *update && at > 0 {
		text := strings.Join(append(shown, lines[at:]...), "\n")
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil { //nolint:gosec // a document, for everybody to read
			t.Fatal(err)
		}
	}
}

// The example can be loaded twice, as when its directory was kept.
func TestExampleAgain(t *testing.T) {
	n := clienttest.New(t)
	c, err := client.New([]string{n.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for name := range servecmd.Examples {
		for range 2 {
			if err := servecmd.LoadExample(t.Context(), c, name); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if _, errs, code := run(t, "", "dev", "--example", "gpufarm"); code != cmdutil.ExitUsage || !strings.Contains(errs, "gpu-farm") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}
