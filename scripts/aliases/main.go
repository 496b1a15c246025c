package main

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/doc"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const header = `// Code generated from transport/wire by "go generate ./client". DO NOT EDIT.

package client

import "github.com/treenode/treenode/transport/wire"
`

// protocolOnly matches the names that only the client's own code and the server need.
var protocolOnly = regexp.MustCompile(`^(ErrorBody|Ready|NamesDistinct)$|^(Together|Header|Param)|(Answer|Request)$`)

// inSignatures lists the names that match protocolOnly, but that the client's methods take or return.
var inSignatures = []string{
	"AggregatesAnswer", "CancelRequest", "ChangedAnswer", "HeartbeatAnswer", "HoldAnswer", "HoldRequest",
	"InventoriesAnswer", "ResourcesAnswer", "TraitsAnswer",
}

// renamed has the types whose alias has another name.
var renamed = map[string]string{"Error": "WireError", "HoldAnswer": "ClaimDetails"}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: aliases WIRE-DIRECTORY OUTPUT-FILE")
	}
	source, err := generate(os.Args[1])
	if err == nil {
		err = os.WriteFile(os.Args[2], source, 0o644) //nolint:gosec // a source file, for everybody to read
	}
	if err != nil {
		log.Fatal(err)
	}
}

// generate returns the source of the aliases for the package in dir.
func generate(dir string) ([]byte, error) {
	pkg, err := parse(dir)
	if err != nil {
		return nil, err
	}
	out := bytes.NewBufferString(header)
	for _, t := range pkg.Types {
		if hasAlias(t.Name) {
			writeType(out, t)
		}
		writeConstants(out, t.Consts)
	}
	writeConstants(out, pkg.Consts)
	return format.Source(out.Bytes())
}

// parse returns the exported declarations of the package in dir.
func parse(dir string) (*doc.Package, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	fset := token.NewFileSet()
	var files []*ast.File
	for _, path := range paths {
		f, err := parser.ParseFile(fset, path, nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return doc.NewFromFiles(fset, files, "wire")
}

func hasAlias(name string) bool {
	return !protocolOnly.MatchString(name) || slices.Contains(inSignatures, name)
}

func writeType(out *bytes.Buffer, t *doc.Type) {
	spec, _ := t.Decl.Specs[0].(*ast.TypeSpec) // package doc gives each type its own declaration
	name := cmp.Or(renamed[t.Name], t.Name)
	text := strings.Replace(t.Doc, t.Name, name, 1)
	if s, ok := spec.Type.(*ast.StructType); ok && len(s.Fields.List) > 0 {
		text += "\nFields:\n\n" + prefixLines("\t", describeFields(s))
	}
	if len(t.Methods) > 0 {
		text += "\nMethods:\n\n"
	}
	for _, m := range t.Methods {
		signature := strings.TrimPrefix(types.ExprString(m.Decl.Type), "func")
		text += prefixLines("\t", comment(m.Doc)+m.Name+signature)
	}
	target := t.Name
	if spec.TypeParams != nil {
		name, target = name+"[T any]", target+"[T]"
	}
	fmt.Fprintf(out, "\n%stype %s = wire.%s\n", comment(text), name, target)
}

// describeFields returns the fields with their comments, and without their tags.
func describeFields(s *ast.StructType) string {
	var b strings.Builder
	for _, f := range s.Fields.List {
		ast.Inspect(f.Type, renameType)
		var names []string
		for _, name := range f.Names {
			names = append(names, name.Name)
		}
		line := strings.Join(names, ", ") + " " + types.ExprString(f.Type) + " " + comment(f.Comment.Text())
		if f.Doc != nil && b.Len() > 0 {
			b.WriteString("\n")
		}
		fmt.Fprintln(&b, comment(f.Doc.Text())+strings.TrimSpace(line))
	}
	return b.String()
}

func renameType(n ast.Node) bool {
	if id, ok := n.(*ast.Ident); ok {
		id.Name = cmp.Or(renamed[id.Name], id.Name)
	}
	return true
}

func writeConstants(out *bytes.Buffer, groups []*doc.Value) {
	for _, group := range groups {
		var body strings.Builder
		for _, s := range group.Decl.Specs {
			spec, _ := s.(*ast.ValueSpec) // a declaration of constants has no other kind
			for _, id := range spec.Names {
				if hasAlias(id.Name) {
					trailing := strings.TrimSpace(comment(spec.Comment.Text()))
					fmt.Fprintf(&body, "%s%s = wire.%[2]s %s\n", comment(spec.Doc.Text()), id.Name, trailing)
				}
			}
		}
		switch {
		case body.Len() == 0:
		case len(group.Names) == 1 && !group.Decl.Lparen.IsValid():
			fmt.Fprintf(out, "\n%sconst %s", comment(group.Doc), &body)
		default:
			fmt.Fprintf(out, "\n%sconst (\n%s)\n", comment(group.Doc), &body)
		}
	}
}

func comment(text string) string { return prefixLines("// ", text) }

func prefixLines(prefix, text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		fmt.Fprintln(&b, strings.TrimRight(prefix+line, " \t\n"))
	}
	return b.String()
}
