package lint

import (
	"fmt"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// userPackages are the packages that are meant for users. scripts/ci/apicheck has the same list.
var userPackages = []string{"client", "client/clienttest", "client/lock", "client/login"}

const notForUsers = "This package is not meant for use outside treenode: programs use package client."

// audienceFindings checks the comment of the package at a path below the module.
func audienceFindings(relPath, comment string) []string {
	dirs := strings.Split(relPath, "/")
	if dirs[0] == "scripts" || slices.Contains(dirs, "internal") || slices.Contains(userPackages, relPath) {
		return nil
	}
	first, _, _ := strings.Cut(comment, "\n\n")
	if strings.Contains(strings.Join(strings.Fields(first), " "), notForUsers) {
		return nil
	}
	return []string{fmt.Sprintf("%s is importable: move it under internal, or say in its first paragraph %q", relPath, notForUsers)}
}

func TestPackageAudience(t *testing.T) {
	for _, p := range packages(t) {
		if p.Name == "main" {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, "doc.go"), nil, parser.ParseComments|parser.PackageClauseOnly)
		if err != nil {
			t.Error(err)
			continue
		}
		reportFindings(t, audienceFindings(p.relPath(), f.Doc.Text()))
	}
}

func TestAudienceFindings(t *testing.T) {
	const plain = "Package a does.\n"
	for _, exempt := range []string{"client", "cluster/internal/a", "internal/a", "scripts/a"} {
		wantFindings(t, audienceFindings(exempt, plain), nil)
	}
	wantFindings(t, audienceFindings("fsm/a", plain+strings.Replace(notForUsers, " ", "\n", 1)), nil)
	wantFindings(t, audienceFindings("client/a", plain), []string{"client/a is importable"})
	wantFindings(t, audienceFindings("fsm/a", plain+"\n"+notForUsers), []string{"first paragraph"})
}
