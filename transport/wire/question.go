package wire

// Question is what somebody looks for: resources that one machine has free, with what serves
// it, under conditions. A machine is a provider with the trait COMPUTE_NODE or CUSTOM_HOST, with
// all below it, or the largest branch of a tree where nothing has either. Find answers with the
// ways to get them, Explain with what is in the way.
type Question struct {
	// Groups are what is wanted. Query says the same in their place, and in that of all
	// fields below but Below, InOne, Prefer and After: the query string of an allocation_candidates
	// request of the Placement API, or a line of a log that has one. It is answered as there: each
	// class comes from one provider, and these may be anywhere in a tree.
	Groups []Group `json:"groups,omitempty"`
	Query  string  `json:"query,omitempty"`
	// Isolate has each group with a name met by a provider of its own.
	Isolate bool `json:"isolate,omitempty"`
	// SameSubtree lists sets of groups' names: of the providers that meet the groups of
	// a set, one is above all the others, or the same.
	SameSubtree [][]string `json:"same_subtree,omitempty"`
	// RootTraits and RootForbidden are traits that the root of the tree has, or lacks.
	RootTraits    []string `json:"root_traits,omitempty"`
	RootForbidden []string `json:"root_forbidden,omitempty"`
	// Below is a provider: only it and what hangs below it is looked at, with what stands above
	// these and what they share with.
	Below string `json:"below,omitempty"`
	// InOne says where all of it has to be: in one "machine", in one "tree", or on one provider
	// with a trait that marks a level of the trees, such as racks, and what hangs below it. The
	// trait's CUSTOM_ may be left out. Empty means a machine; a question with nothing but named
	// groups then also gets answers on several machines of a tree, after all others.
	InOne string `json:"in_one,omitempty"`
	// Prefer is pack, for the machines first that have least left of the scarcest class, or
	// spread, for those that have most. Of each comes the best candidate first, then the others.
	Prefer string `json:"prefer,omitempty"`
	// Avoid lists providers, by UUID or name, that count as out of service for this question,
	// with everything below them: at most 256.
	Avoid []string `json:"avoid,omitempty"`
	// Project is whose claim it would be: its limits count. Of a FindClaim, that is the one
	// beside the question.
	Project string `json:"project,omitempty"`
	// Limit is the most candidates to tell; 0 means 100.
	Limit int64 `json:"limit,omitempty"`
	// After is a change that nobody makes: the answer is how it would be after it. Who asks
	// must be allowed to make it.
	After *Txn `json:"after,omitempty"`
}

// CandidatesMax is the largest limit of a question.
const CandidatesMax = 10_000

// Group is what one provider has to have. Of the group without a name, each class may come
// from other providers, and from several of a machine together, but for DISK_GB. What a
// provider has applies to all below it: its traits and its aggregates.
type Group struct {
	Name      string           `json:"name,omitempty"`
	Resources map[string]int64 `json:"resources,omitempty"`
	// Traits are needed, AnyTraits are lists of which one each is, Forbidden must not
	// be there. In the group without a name, a trait is that of all that gives one of the
	// classes, or of the machine, on something that has none of these.
	Traits    []string   `json:"traits,omitempty"`
	AnyTraits [][]string `json:"any_traits,omitempty"`
	Forbidden []string   `json:"forbidden,omitempty"`
	// The same for aggregates, by UUID or name.
	Aggregates    []string   `json:"aggregates,omitempty"`
	AnyAggregates [][]string `json:"any_aggregates,omitempty"`
	NotAggregates []string   `json:"not_aggregates,omitempty"`
	// InTree is a provider: only its tree will do.
	InTree string `json:"in_tree,omitempty"`
}

// Candidates are the ways to get what a question asks for.
type Candidates struct {
	State
	Candidates []Candidate `json:"candidates"`
	// Complete is whether there are no others.
	Complete bool `json:"complete"`
	// Exceeds is the limit that keeps the question's project from claiming any.
	Exceeds *LimitExceeded `json:"exceeds,omitempty"`
}

// Candidate is one way to get all that is asked for.
type Candidate struct {
	Allocations []CandidateAllocation `json:"allocations"`
	// Groups are the names of the providers that meet each group, by its name.
	Groups map[string][]string `json:"groups"`
	// Apart is there if it takes from several branches of a tree in which nobody has marked a
	// machine, so that these may be several.
	Apart *Apart `json:"apart,omitempty"`
	// Untaken are traits that are asked for and that the machine has, but on providers of
	// which nothing is taken.
	Untaken []Untaken `json:"untaken,omitempty"`
}

// Apart are the names of branches directly below a provider. The trait COMPUTE_NODE on each
// tells that they are machines; on the provider, that it is one.
type Apart struct {
	In       string   `json:"in"`
	Branches []string `json:"branches"`
}

// Untaken is a trait, or several of which one is asked for, with the name of a provider that
// has it, and a class that this one has.
type Untaken struct {
	Traits   string `json:"traits"`
	Provider string `json:"provider"`
	Class    string `json:"class"`
}

// CandidateAllocation is what a candidate takes of one provider, and what that has
// free before.
type CandidateAllocation struct {
	Provider  string           `json:"provider"` // UUID
	Name      string           `json:"name"`
	Resources map[string]int64 `json:"resources"`
	Free      map[string]int64 `json:"free"`
}

// Claim is the candidate as a claim of a consumer.
func (c Candidate) Claim(consumer string) ConsumerClaim {
	claim := ConsumerClaim{UUID: consumer}
	for _, a := range c.Allocations {
		claim.Allocations = append(claim.Allocations, Allocation{Provider: a.Provider, Resources: a.Resources})
	}
	return claim
}
