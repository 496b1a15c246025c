package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
)

const lazyRegexp = module + "/internal/lazyregexp"

// constantString evaluates literals, the package's constants, and their sums.
func constantString(e ast.Expr, constants map[string]ast.Expr) (string, bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		s, err := strconv.Unquote(e.Value)
		return s, err == nil
	case *ast.Ident:
		return constantString(constants[e.Name], constants)
	case *ast.BinaryExpr:
		left, leftOK := constantString(e.X, constants)
		right, rightOK := constantString(e.Y, constants)
		return left + right, leftOK && rightOK
	}
	return "", false
}

// A lazy pattern that does not compile would otherwise panic only when a user reaches it.
func TestLazyPatternsCompile(t *testing.T) {
	checked := 0
	for _, p := range packages(t) {
		fset := token.NewFileSet()
		constants := map[string]ast.Expr{}
		var patterns []ast.Expr
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, decl := range f.Decls {
				if d, ok := decl.(*ast.GenDecl); ok && d.Tok == token.CONST {
					addConstants(constants, d)
				}
			}
			for n := range ast.Preorder(f) {
				if call, ok := n.(*ast.CallExpr); ok && calledName(call) == "lazyregexp.New" {
					patterns = append(patterns, call.Args[0])
				}
			}
		}
		for _, e := range patterns {
			checked++
			if pattern, ok := constantString(e, constants); !ok {
				t.Errorf("%s: the pattern is not a constant", fset.Position(e.Pos()))
			} else if _, err := regexp.Compile(pattern); err != nil {
				t.Errorf("%s: got error %v, want a pattern that compiles", fset.Position(e.Pos()), err)
			}
		}
	}
	if checked == 0 {
		t.Fatal("no pattern seen: nothing was checked")
	}
}

func addConstants(constants map[string]ast.Expr, decl *ast.GenDecl) {
	for _, spec := range decl.Specs {
		if s, ok := spec.(*ast.ValueSpec); ok {
			for i, value := range s.Values {
				constants[s.Names[i].Name] = value
			}
		}
	}
}

func calledName(call *ast.CallExpr) string {
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		if pkg, ok := selector.X.(*ast.Ident); ok {
			return pkg.Name + "." + selector.Sel.Name
		}
	}
	return ""
}
