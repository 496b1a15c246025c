package fsm

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// opTypes are the types of opCodecs in the order of their numbers.
func opTypes(t testing.TB) []reflect.Type {
	t.Helper()
	var types []reflect.Type
	for kind := 1; kind < len(opCodecs); kind++ {
		if opCodecs[kind].walk == nil {
			t.Fatalf("kind %d is a gap", kind)
		}
		// Reading nothing gives a zero operation.
		types = append(types, reflect.TypeOf(opCodecs[kind].walk(&codec{decoding: true}, nil)))
	}
	return types
}

// filledOp is an operation of that type with every field set.
func filledOp(t testing.TB, typ reflect.Type) tree.Op {
	t.Helper()
	v := reflect.New(typ).Elem()
	(&filler{}).fill(t, v)
	op, ok := v.Interface().(tree.Op)
	if !ok {
		t.Fatalf("%s is no operation", typ)
	}
	return op
}

func TestEveryOpRoundTrips(t *testing.T) {
	for i, typ := range opTypes(t) {
		t.Run(typ.Name(), func(t *testing.T) {
			b := roundTrip(t, filledOp(t, typ), (*codec).op)
			zero, _ := reflect.Zero(typ).Interface().(tree.Op)
			empty := roundTrip(t, zero, (*codec).op)
			// An operation on a job has one kind with fields, and one without.
			if int(b[0]) != i+1 && int(empty[0]) != i+1 {
				t.Errorf("written as kind %d, and if empty as %d, want %d", b[0], empty[0], i+1)
			}
		})
	}
}

// TestOpSamplesRoundTrip uses realistic operations.
func TestOpSamplesRoundTrip(t *testing.T) {
	// The seeded state has older rules, which keep nothing to resume or hand over. TestGolden has samples.
	seen := map[reflect.Type]bool{reflect.TypeFor[tree.Resume](): true, reflect.TypeFor[tree.HandOver](): true}
	for _, d := range opSamples() {
		roundTrip(t, d.op, (*codec).op)
		seen[reflect.TypeOf(d.op)] = true
	}
	for _, typ := range opTypes(t) {
		if !seen[typ] {
			t.Errorf("no deed is a %s", typ)
		}
	}
}

// TestEveryOpHasANumber looks for the types of package tree that have the
// methods of an Op, whatever file they are in.
func TestEveryOpHasANumber(t *testing.T) {
	var numbered []string
	for _, typ := range opTypes(t) {
		numbered = append(numbered, typ.Name())
	}
	paths, err := filepath.Glob("tree/*.go")
	if err != nil {
		t.Fatal(err)
	}
	methods := map[string][]string{} // method to types
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || fn.Recv == nil {
				continue
			}
			if receiver, ok := fn.Recv.List[0].Type.(*ast.Ident); ok && receiver.IsExported() {
				methods[fn.Name.Name] = append(methods[fn.Name.Name], receiver.Name)
			}
		}
	}
	var ops []string
	for _, name := range methods["apply"] {
		if slices.Contains(methods["Kind"], name) {
			ops = append(ops, name)
		}
	}
	slices.Sort(ops)
	slices.Sort(numbered)
	numbered = slices.Compact(numbered)
	if len(ops) == 0 || !slices.Equal(ops, numbered) {
		t.Errorf("package tree has the operations\n%s\nnumbered are\n%s", ops, numbered)
	}
}

// TestEncodeRejectsUnknownOps includes a pointer to an operation, since kinds match the exact type.
func TestEncodeRejectsUnknownOps(t *testing.T) {
	for _, c := range []struct {
		name string
		op   tree.Op
		want string
	}{
		{"nil", nil, "cannot encode"},
		{"pointer", &tree.CreateTrait{}, "of type *tree.CreateTrait"},
		{"put mode", tree.PutInventories{Mode: 3}, "unknown enum value 3"},
		{"trait mode", tree.ChangeTraits{Mode: 3}, "unknown enum value 3"},
		{"aggregate mode", tree.ChangeAggregates{Mode: 3}, "unknown enum value 3"},
		{"resource mode", tree.ChangeResources{Mode: 255}, "unknown enum value 255"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Command{RequestID: uuid(1), Txn: txn(c.op)}.Encode()
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want one with %q", err, c.want)
			}
		})
	}
}

// TestModesOutOfRange corrupts the mode in each encoded operation that has one. Decoding must fail.
func TestModesOutOfRange(t *testing.T) {
	found := 0
	for _, typ := range opTypes(t) {
		if _, ok := typ.FieldByName("Mode"); !ok {
			continue
		}
		found++
		modes := make([][]byte, 2)
		for mode := range modes {
			v := reflect.New(typ).Elem()
			v.FieldByName("Mode").SetUint(uint64(mode)) //nolint:gosec // 0 or 1
			op, _ := v.Interface().(tree.Op)
			modes[mode] = roundTrip(t, op, (*codec).op)
		}
		at := slices.IndexFunc(modes[1], func(b byte) bool { return b == 1 })
		for i := range modes[0] {
			if modes[0][i] != modes[1][i] {
				at = i
			}
		}
		for _, mode := range []byte{3, 4, 0x80, 0xff} {
			bad := bytes.Clone(modes[0])
			bad[at] = mode
			if err := decodeAll(bad, new(tree.Op), (*codec).op); err == nil || !strings.Contains(err.Error(), "unknown enum value") {
				t.Errorf("%s with mode %d: %v", typ, mode, err)
			}
		}
	}
	if found != 4 {
		t.Errorf("%d operations with a mode, want 4", found)
	}
}

func TestUnknownKindsOfOp(t *testing.T) {
	for _, kind := range []int{0, len(opCodecs), 127, 128, 255} {
		b := append([]byte{byte(kind)}, make([]byte, 100)...)
		err := decodeAll(b, new(tree.Op), (*codec).op)
		if err == nil || !strings.Contains(err.Error(), "unknown kind of operation") {
			t.Errorf("kind %d: %v", kind, err)
		}
	}
}

// preconditions has one of each kind, with the fields that the kind looks at.
func preconditions() map[string]tree.Precondition {
	provider, parent := tree.Ref{UUID: uuid(1), Name: "provider"}, tree.Ref{UUID: uuid(2), Name: "parent"}
	return map[string]tree.Precondition{
		"provider_generation":                 {Kind: tree.ProviderGeneration, Provider: provider, Value: 300},
		"provider_absent":                     {Kind: tree.ProviderAbsent, Provider: provider},
		"consumer_generation":                 {Kind: tree.ConsumerGeneration, Consumer: uuid(3), Value: 301},
		"consumer_absent":                     {Kind: tree.ConsumerAbsent, Consumer: uuid(3)},
		"consumer_generation_unless_cordoned": {Kind: tree.ConsumerGeneration, Consumer: uuid(3), Value: 301, UnlessCordoned: true},
		"consumer_absent_unless_cordoned":     {Kind: tree.ConsumerAbsent, Consumer: uuid(3), UnlessCordoned: true},

		"state_revision":  {Kind: tree.StateRevision, Value: 302},
		"provider_parent": {Kind: tree.ProviderParent, Provider: provider, Parent: parent},
		"consumer_held":   {Kind: tree.ConsumerHeld, Consumer: uuid(3), Project: "ml"},
		"consumer_holder": {Kind: tree.ConsumerHolder, Consumer: uuid(3), Value: 303},
		"beyond_limits":   {Kind: tree.BeyondLimits},
		"own_claims":      {Kind: tree.OwnClaims, Project: "ml", User: "eva"},
		"own_holds":       {Kind: tree.OwnHolds, Project: "ml", User: "eva"},
		"own_host":        {Kind: tree.OwnHost, Provider: tree.ByName("host")},
		"provider_has": {Kind: tree.ProviderHas, Provider: provider, Has: &tree.Expectation{
			Name:        "host",
			Inventories: &[]tree.InventoryOf{{Class: "VCPU", Total: 64, Reserved: 2, MinUnit: 1, MaxUnit: 32, StepSize: 4, Ratio: tree.One}},
			Classes:     []string{"VCPU", "PGPU"},
			Traits:      &[]string{"CUSTOM_FAST"},
			Aggregates:  new([]tree.UUID),
			MaxUsed:     []tree.UsageBound{{Class: "VCPU", Amount: 8}},
		}},
	}
}

// TestPreconditionsRoundTrip also takes the kinds from the source, so that a
// new one can't be forgotten here.
func TestPreconditionsRoundTrip(t *testing.T) {
	source, err := os.ReadFile("tree/precondition.go")
	if err != nil {
		t.Fatal(err)
	}
	seen, kinds := map[tree.PreconditionKind]bool{}, map[tree.PreconditionKind]bool{} // by their bytes, and without the flag
	for name, p := range preconditions() {
		t.Run(name, func(t *testing.T) {
			seen[tree.PreconditionKind(roundTrip(t, p, (*codec).precondition)[0])] = true
		})
		kinds[p.Kind] = true
	}
	if n := strings.Count(string(source), " PreconditionKind = "); n != len(kinds) {
		t.Errorf("package tree has %d kinds of precondition, the test %d", n, len(kinds))
	}
	for kind := range 256 {
		k := tree.PreconditionKind(kind) //nolint:gosec // below 256
		if seen[k] {
			continue
		}
		b := append([]byte{byte(kind)}, make([]byte, 100)...)
		if err := decodeAll(b, new(tree.Precondition), (*codec).precondition); err == nil || !strings.Contains(err.Error(), "unknown kind of precondition") {
			t.Errorf("reading kind %d: %v", kind, err)
		}
		if _, err := (Command{Txn: tree.Txn{Preconditions: []tree.Precondition{{Kind: k}}}}).Encode(); err == nil {
			t.Errorf("kind %d could be written", kind)
		}
	}
}

// TestEncodeDoesNotModifyCommand encodes one command from two goroutines: the
// race detector objects when encoding writes to what it was given.
func TestEncodeDoesNotModifyCommand(t *testing.T) {
	var all tree.Txn
	for _, typ := range opTypes(t) {
		all.Ops = append(all.Ops, filledOp(t, typ))
	}
	for _, p := range preconditions() {
		all.Preconditions = append(all.Preconditions, p)
	}
	result := Result{Effect: filled[tree.Effect](t)}
	refusal := Result{Refused: filled[*tree.Error](t)}
	done := make(chan error)
	for range 2 {
		go func() {
			_, err := Command{RequestID: uuid(1), Txn: all}.Encode()
			result.Encode()
			refusal.Encode()
			done <- err
		}()
	}
	for range 2 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
