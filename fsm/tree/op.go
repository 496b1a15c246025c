package tree

import "strconv"

// An Op is one operation of a transaction: an intent, not an effect, so that
// it means the same on every replica. Ops are plain data; State.Apply executes
// them. The set is closed: package fsm encodes each kind under a number that
// is never reused.
//
// A new operation needs
//
//   - its type with the methods below, in the file of the noun that it is about;
//   - its fields under the next number in fsm/opcodec.go, and a level in fsm/level.go,
//     since older members can't read it;
//   - its JSON in transport/wire/op.go, transport/api/convert.go and
//     transport/openapi/openapi.json;
//   - its name for Go in client/types_op.go, and a line of help with an example in
//     cmd/treenode/internal/cli/txn_help.go.
//
// The policy, the audit and "treenode inspect" take the rest from here, and /v1/txn,
// client.Txn and "treenode txn" can do it then. Frequent ones get a route, a method of the
// client and a command too.
//
// The tests that go through all operations want samples of a new one: kindsOf, faultCases,
// model_ops_test.go and random_test.go here; deeds, goldenOps and history.op in package fsm;
// mutations in cluster/fault_test.go. "go test ./fsm -run TestGolden -add-golden" writes its
// golden file, and leaves the others as they are.
type Op interface {
	// Kind is the operation's name on the wire, such as "create_provider". It never
	// changes, nor do the number and the fields that package fsm has for it.
	Kind() string
	// action is the rule of the policy that has to allow it. A new rule needs a line in
	// nativeActions (transport/policy/rules_native.go) and in docs/access.md.
	action() string
	// targets are the providers, consumers, classes and traits that it names, for whoever
	// asks what a change was about.
	targets(visit visitor)
	// summary is for people who read a log. It leaves out devices' metadata.
	summary() string
	// apply checks everything before it changes anything, and announces each change by
	// draft.step.
	apply(d *draft) error
}

// The actions that operations are, by the names of the policy's rules.
const (
	writeProviders   = "treenode:providers:write"
	writeCordons     = "treenode:cordons:write"
	writeConsumers   = "treenode:consumers:write"
	writeLimits      = "treenode:limits:write"
	writeVocabulary  = "treenode:vocabulary:write"
	writeGenerations = "treenode:generations:write"
	reshapeTrees     = "treenode:reshape"

	writeStandardNames = "treenode:vocabulary:standard"
)

// Action is the action about which the policy has to allow the operation.
func Action(op Op) string { return op.action() }

// Summary is the operation's kind and what it is about, for people. What a
// device's owner wrote down for it is not in there: it may be a secret.
func Summary(op Op) string {
	if about := op.summary(); about != "" {
		return op.Kind() + " " + about
	}
	return op.Kind()
}

func count(n int, of string) string { return strconv.Itoa(n) + " " + of }

// Ref names a provider by its UUID or, where that is zero or unknown, by its
// name. Names are unique across the whole state.
type Ref struct {
	UUID UUID
	Name string
}

// ByUUID is a Ref to the provider with that UUID.
func ByUUID(u UUID) Ref { return Ref{UUID: u} }

// ByName is a Ref to the provider with that name.
func ByName(name string) Ref { return Ref{Name: name} }

// ParseRef reads a name or UUID as callers write it. A text that is a UUID is
// looked up as one first and then as a name.
func ParseRef(s string) Ref {
	u, _ := ParseUUID(s)
	return Ref{UUID: u, Name: s}
}

// IsZero reports whether the reference names nothing.
func (r Ref) IsZero() bool { return r.UUID.IsZero() && r.Name == "" }

// String returns the name if there is one, else the UUID.
func (r Ref) String() string {
	if r.Name != "" {
		return r.Name
	}
	return r.UUID.String()
}

// Txn is an ordered list of operations with preconditions: all or nothing.
type Txn struct {
	Preconditions []Precondition
	Ops           []Op
}
