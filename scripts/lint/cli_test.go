package lint

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// cliRoot assembles the command line from the packages below it.
const cliRoot = "cmd/treenode/internal/cli"

// maxCommandLines limits each package of the command line, not counting tests.
const maxCommandLines = 2500

// importsCommandPackage reports whether pkg imports a command package although it is not the root.
// Commands therefore share code only through the base packages.
func importsCommandPackage(pkg, imported string) bool {
	return pkg != cliRoot && within(imported, module+"/"+cliRoot) && strings.HasSuffix(imported, "cmd")
}

func TestCommandImportRule(t *testing.T) {
	const cli = module + "/" + cliRoot
	rejected := []string{"only the root"}
	wantFindings(t, importFindings(cliRoot, cli+"/runcmd"), nil)
	wantFindings(t, importFindings(cliRoot+"/runcmd", cli+"/cmdutil"), nil)
	wantFindings(t, importFindings(cliRoot+"/runcmd", cli+"/claimcmd"), rejected)
	wantFindings(t, importFindings(cliRoot+"/remote", cli+"/claimcmd"), rejected)
	wantFindings(t, importFindings("cmd/treenode", cli+"/claimcmd"), rejected)
}

func TestCommandPackageSize(t *testing.T) {
	checked := 0
	for _, p := range packages(t) {
		if !within(p.relPath(), cliRoot) {
			continue
		}
		checked++
		lines := 0
		for _, name := range p.sources() {
			src, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			lines += bytes.Count(src, []byte("\n"))
		}
		if lines > maxCommandLines {
			t.Errorf("%s has %d lines, over %d: move a group of commands to its own package", p.relPath(), lines, maxCommandLines)
		}
	}
	if checked == 0 {
		t.Fatal("no package seen: nothing was checked")
	}
}
