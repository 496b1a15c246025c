package lint

import (
	"strings"
	"testing"
)

// cliRoot assembles the command line from the packages below it.
const cliRoot = "cmd/treenode/internal/cli"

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
