package tree

import "iter"

// Target is an object that an operation names. It need not exist before or after the operation.
type Target struct {
	Noun Noun
	// Ref holds the name of a class or trait, the UUID of a consumer, or the operation's reference to a
	// provider.
	Ref Ref
}

// Noun is the kind of a Target.
type Noun string

// The kinds of target.
const (
	ProviderTarget Noun = "provider"
	ConsumerTarget Noun = "consumer"
	ClassTarget    Noun = "class"
	TraitTarget    Noun = "trait"
	// AggregateTarget is an aggregate that is given a name.
	AggregateTarget Noun = "aggregate"
	// ProjectTarget is a project that is given a limit.
	ProjectTarget Noun = "project"
	// UserTarget is a stored user, or a user that is given a limit.
	UserTarget Noun = "user"
	// JobTarget is the record of a job, named by its ID.
	JobTarget Noun = "job"
)

// Name is the target's name, or its UUID if the operation has no name.
func (t Target) Name() string {
	if t.Noun == ClassTarget || t.Noun == TraitTarget {
		return t.Ref.Name
	}
	return t.Ref.String()
}

// Targets iterates over the objects that the operation names, in order and including duplicates. A
// claim yields its consumers before its providers.
func Targets(op Op) iter.Seq[Target] {
	return func(yield func(Target) bool) {
		more := true
		op.targets(func(t Target) { more = more && yield(t) })
	}
}

// visitor is called with each target of an operation.
type visitor func(Target)

func (visit visitor) provider(p Ref) {
	if !p.IsZero() {
		visit(Target{ProviderTarget, p})
	}
}

func (visit visitor) consumer(u UUID) { visit(Target{ConsumerTarget, ByUUID(u)}) }

func (visit visitor) class(name string) { visit(Target{ClassTarget, ByName(name)}) }

func (visit visitor) trait(name string) { visit(Target{TraitTarget, ByName(name)}) }

func (visit visitor) classes(all []InventoryOf) {
	for _, i := range all {
		visit.class(i.Class)
	}
}

func (visit visitor) claims(all []ConsumerClaim) {
	for _, c := range all {
		visit.consumer(c.Consumer)
	}
	for _, c := range all {
		for _, a := range c.Allocations {
			visit.provider(a.Provider)
		}
	}
}
