package wire

// Conditions are what an allocation remembers of the question that has found it. A move demands them again, and so does an
// addition of the same class. Fields with the name of a field of [Question] or [Group] have its meaning. Responses give
// providers and aggregates by UUID; requests may also give their names.
type Conditions struct {
	// Groups has the names of the groups that have asked for the allocation.
	Groups        []string   `json:"groups,omitempty"`
	Traits        []string   `json:"traits,omitempty"`
	AnyTraits     [][]string `json:"any_traits,omitempty"`
	Forbidden     []string   `json:"forbidden,omitempty"`
	Aggregates    []string   `json:"aggregates,omitempty"`
	AnyAggregates [][]string `json:"any_aggregates,omitempty"`
	NotAggregates []string   `json:"not_aggregates,omitempty"`
	InTree        string     `json:"in_tree,omitempty"`
	Below         string     `json:"below,omitempty"`
	Avoid         []string   `json:"avoid,omitempty"`
	InOne         string     `json:"in_one,omitempty"`
	RootTraits    []string   `json:"root_traits,omitempty"`
	RootForbidden []string   `json:"root_forbidden,omitempty"`
	Isolate       bool       `json:"isolate,omitempty"`
	SameSubtree   [][]string `json:"same_subtree,omitempty"`
	// EmptyGroups are the groups of SameSubtree that have no resources.
	EmptyGroups []EmptyGroup `json:"empty_groups,omitempty"`
	// GPUs is set for GPUs that a filter has selected.
	GPUs *GPUConditions `json:"gpus,omitempty"`
	// Spread is the level of FindClaim.Spread. SpreadWith is a UUID that all the claims of that FindClaim share.
	Spread     string `json:"spread,omitempty"`
	SpreadWith string `json:"spread_with,omitempty"`
	// Splittable lets a move divide CPUs or memory among providers in another way.
	Splittable bool `json:"splittable,omitempty"`
	// Side is SideSource or SideTarget while the claim migrates; see Move.KeepSource.
	Side string `json:"side,omitempty"`
	// TooMany means that the conditions were too large to store. A move then needs Move.Forget.
	TooMany bool `json:"too_many,omitempty"`
}

// EmptyGroup is a remembered [Group] without resources. As in [Conditions], a request may give a name in place of a UUID.
type EmptyGroup struct {
	Name          string     `json:"name"`
	Traits        []string   `json:"traits,omitempty"`
	AnyTraits     [][]string `json:"any_traits,omitempty"`
	Forbidden     []string   `json:"forbidden,omitempty"`
	Aggregates    []string   `json:"aggregates,omitempty"`
	AnyAggregates [][]string `json:"any_aggregates,omitempty"`
	NotAggregates []string   `json:"not_aggregates,omitempty"`
	InTree        string     `json:"in_tree,omitempty"`
}

// GPUConditions are the remembered fields of [GPUs].
type GPUConditions struct {
	Model     string `json:"model,omitempty"`
	MemoryMiB int64  `json:"memory_mib,omitempty"`
	// OneModel requires one model for all of the claim's GPUs, as GPUs.Count does.
	OneModel bool `json:"one_model,omitempty"`
}

// The values of Conditions.Side.
const (
	SideSource = "source"
	SideTarget = "target"
)
