package candidates

import (
	"fmt"
	"math"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// Request says what is looked for. The zero value of every field but Groups
// and Nested is what a caller without a wish passes. Its JSON is part of the peer protocol.
type Request struct {
	// Groups has at most one with the empty suffix, the one whose resources may
	// be spread over several providers.
	Groups []Group `json:"Groups"`
	// Policy tells whether groups with a suffix may share a provider.
	Policy Policy `json:"Policy,omitzero"`
	// SameSubtree lists sets of suffixes: of the providers that meet the groups
	// of a set, one is ancestor of, or the same as, each of the others.
	SameSubtree [][]string `json:"SameSubtree,omitzero"`
	// RootRequired and RootForbidden are traits of the root of the tree in
	// which the candidate lies.
	RootRequired  []string `json:"RootRequired,omitzero"`
	RootForbidden []string `json:"RootForbidden,omitzero"`
	// Below, unless zero, is a provider: it and what hangs below it are looked at as
	// if they were the whole tree, and no other tree is.
	Below tree.UUID `json:"Below,omitzero"`
	// InOne, unless empty, is a trait that marks the providers of one level of the trees,
	// such as hosts, with or without its CUSTOM_. Each of them is looked at, with what hangs
	// below it, as if it were a whole tree. Of several above each other the topmost counts.
	// With Rules for machines it may be Machine, which is the same as empty, or Tree.
	InOne string `json:"InOne,omitzero"`
	// Avoid lists providers that count as out of service for this request, under all Rules.
	Avoid []tree.UUID `json:"Avoid,omitzero"`
	// InService leaves out what is out of service under PerClass too, as the other Rules do.
	InService bool `json:"InService,omitzero"`
	// Rules say which providers serve the request together.
	Rules Rules `json:"Rules,omitzero"`
	// Nested lets a candidate use several providers of one tree.
	Nested bool `json:"Nested,omitzero"`
	// Limit is the most candidates to return; 0 for all.
	Limit int `json:"Limit,omitzero"`

	Options
}

// Options are an operator's choices, the same for all requests.
type Options struct {
	// MaxGenerated is the most candidates to look at before Limit; 0 for no
	// bound.
	MaxGenerated int `json:"MaxGenerated,omitzero"`
	// MaxSteps bounds the work, as Stats.Steps counts it; 0 for no bound. A
	// search that meets it ends early, see Search.GaveUp.
	MaxSteps int   `json:"MaxSteps,omitzero"`
	Order    Order `json:"Order,omitzero"`
	// Prefer has the best candidates come first; Order and Random have no say then.
	Prefer Prefer `json:"Prefer,omitzero"`
	// Random mixes the candidates by Seed before Limit. Equal seeds give equal
	// results. See the package's documentation for what is mixed.
	Random bool   `json:"Random,omitzero"`
	Seed   uint64 `json:"Seed,omitzero"`
}

// Policy tells whether groups with a suffix may share a provider.
type Policy uint8

// The policies.
const (
	None    Policy = iota // they may
	Isolate               // each is met by a provider of its own
)

// Order tells how the candidates of several trees follow each other.
type Order uint8

// The orders.
const (
	DepthFirst   Order = iota // all of one tree, then those of the next
	BreadthFirst              // one of each tree, then the second of each
)

// Group is what one provider has to offer, or several for the empty suffix.
type Group struct {
	Suffix string `json:"Suffix,omitzero"`
	// Resources name each class once. Only a group with a suffix that is in a
	// set of SameSubtree may have none.
	Resources []Resource `json:"Resources,omitzero"`
	// Required is a list of choices: of each, one trait is needed.
	Required  [][]string `json:"Required,omitzero"`
	Forbidden []string   `json:"Forbidden,omitzero"`
	// MemberOf is a list of choices: of each, one aggregate is needed.
	MemberOf  [][]tree.UUID `json:"MemberOf,omitzero"`
	NotMember []tree.UUID   `json:"NotMember,omitzero"`
	// InTree, unless zero, is a provider; only its tree is looked at.
	InTree tree.UUID `json:"InTree,omitzero"`
}

// Resource is an amount of a class.
type Resource struct {
	Class  string `json:"Class"`
	Amount int64  `json:"Amount"`
}

// Code is the kind of an Error.
type Code string

// The codes.
const (
	CodeInvalid      Code = "invalid"
	CodeUnknownClass Code = "unknown_resource_class"
	CodeUnknownTrait Code = "unknown_trait"
	// CodeConsumerExists is about a Choice: the consumer in Value has claims already.
	CodeConsumerExists Code = "consumer_exists"
)

// Error says why a request makes no sense. No search was done.
type Error struct {
	Code Code
	// Field is the part of the Request, such as groups[1].resources[0].class.
	Field string
	// Value is the class or trait that is not known, or the consumer that is.
	Value   string
	Message string
}

// Error implements error.
func (e *Error) Error() string { return e.Field + ": " + e.Message }

func invalid(field, format string, args ...any) *Error {
	return &Error{Code: CodeInvalid, Field: field, Message: fmt.Sprintf(format, args...)}
}

// Limits of a request.
const (
	groupsMax    = 1000
	resourcesMax = 1000
	amountMax    = math.MaxInt32
)

// check looks at the request's form; names are looked up later.
func (r *Request) check() *Error {
	switch {
	case len(r.Groups) == 0:
		return invalid("groups", "at least one group is needed")
	case len(r.Groups) > groupsMax:
		return invalid("groups", "more than %d groups", groupsMax)
	case r.Limit < 0:
		return invalid("limit", "the limit must not be negative")
	case r.MaxGenerated < 0:
		return invalid("max_generated", "the bound must not be negative")
	case r.MaxSteps < 0:
		return invalid("max_steps", "the bound must not be negative")
	case r.Prefer > Spread:
		return invalid("prefer", "there is no such preference")
	}
	suffixes := make(map[string]bool, len(r.Groups))
	some := false
	for i := range r.Groups {
		g := &r.Groups[i]
		if suffixes[g.Suffix] {
			return invalid(fmt.Sprintf("groups[%d].suffix", i), "suffix %q is used twice", g.Suffix)
		}
		suffixes[g.Suffix] = true
		some = some || len(g.Resources) > 0
		if err := g.check(i); err != nil {
			return err
		}
	}
	if !some {
		return invalid("groups", "no group has resources")
	}
	return r.checkSubtrees(suffixes)
}

func (g *Group) check(i int) *Error {
	if len(g.Resources) > resourcesMax {
		return invalid(fmt.Sprintf("groups[%d].resources", i), "more than %d resources", resourcesMax)
	}
	for j, res := range g.Resources {
		field := fmt.Sprintf("groups[%d].resources[%d]", i, j)
		if res.Amount < 1 || res.Amount > amountMax {
			return invalid(field+".amount", "amount must be from 1 to %d", amountMax)
		}
		if slices.ContainsFunc(g.Resources[:j], func(o Resource) bool { return o.Class == res.Class }) {
			return invalid(field+".class", "class %s is given twice", res.Class)
		}
	}
	for j, choice := range g.Required {
		if len(choice) == 0 {
			return invalid(fmt.Sprintf("groups[%d].required[%d]", i, j), "a choice without traits")
		}
	}
	for j, choice := range g.MemberOf {
		if len(choice) == 0 {
			return invalid(fmt.Sprintf("groups[%d].member_of[%d]", i, j), "a choice without aggregates")
		}
	}
	return nil
}

func (r *Request) checkSubtrees(suffixes map[string]bool) *Error {
	named := make(map[string]bool)
	for i, set := range r.SameSubtree {
		for j, suffix := range set {
			if suffix == "" || !suffixes[suffix] {
				return invalid(fmt.Sprintf("same_subtree[%d][%d]", i, j), "no group has the suffix %q", suffix)
			}
			named[suffix] = true
		}
	}
	for i, g := range r.Groups {
		if len(g.Resources) == 0 && !named[g.Suffix] {
			return invalid(fmt.Sprintf("groups[%d].resources", i), "group %q has no resources and is in no set of same_subtree", g.Suffix)
		}
	}
	return nil
}
