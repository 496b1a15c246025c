package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// State models the part of the store that a history can change or read. It is a comparable value.
type State struct {
	Revision  uint64                   `json:"revision"`
	Providers [Providers]ProviderState `json:"providers"`
	Consumers [Consumers]ConsumerState `json:"consumers"`
	// RemembersDeletions is set if the store remembers all deletions, so that a recreated object continues from its
	// old generation. Clusters with older versions start remembering at a point that clients cannot
	// observe.
	RemembersDeletions bool `json:"goes_on,omitempty"`
	// Numbered is set if the providers for which IsNumbered is true have ids. The model does not choose them.
	Numbered bool `json:"numbered,omitempty"`
	// StoresConditions is set if reads must show the claims' Conditions. A cluster with older versions starts to store
	// them at a point that clients cannot observe.
	StoresConditions bool `json:"stores_conditions,omitempty"`
	// Gone holds the last generation of each deleted object: negative if the store may have forgotten
	// it, and 0 if it never existed.
	Gone struct {
		Providers [Providers]int32 `json:"providers"`
		Consumers [Consumers]int32 `json:"consumers"`
	} `json:"gone"`
}

// The rejection codes that the model can produce, as in the store's responses.
const (
	codeProviderNotFound  = "provider_not_found"
	codeProviderExists    = "provider_exists"
	codeHasChildren       = "provider_has_children"
	codeInUse             = "provider_in_use"
	codeLoop              = "loop"
	codeInventoryNotFound = "inventory_not_found"
	codeInventoryInUse    = "inventory_in_use" // only of a Move
	codeCapacityExceeded  = "capacity_exceeded"
	codeConsumerNotFound  = "consumer_not_found"
	codeConflict          = "conflict"
	codeLimitExceeded     = "limit_exceeded"
	codeInvalid           = "invalid" // only of an amendment
)

var expectedCodes = map[string]bool{
	codeProviderNotFound: true, codeProviderExists: true, codeHasChildren: true, codeInUse: true, codeLoop: true,
	codeInventoryNotFound: true, codeCapacityExceeded: true, codeConsumerNotFound: true, codeConflict: true,
	codeLimitExceeded: true, codeInventoryInUse: true,
}

// Apply executes a write. If it is rejected, Apply returns the code and leaves the state unchanged.
func (s *State) Apply(kind Kind, a *Args) (rejection string) {
	next := *s
	switch kind {
	case Create:
		rejection = next.create(a.Provider, a.Parent, a.Total)
	case Remove:
		rejection = next.remove(a.Provider)
	case Move:
		rejection = next.move(a.Provider, a.Parent)
	case SetInventory:
		rejection = next.setInventory(a.Provider, a.Total)
	case Claim, Wait:
		if kind == Wait && s.Consumers[a.Claims[0].Consumer].Exists() {
			return codeConflict
		}
		if rejection = next.claim(a.Claims, true); rejection == "" && next.limitedUsage() > ProjectLimit {
			rejection = codeLimitExceeded
		}
	case Amend:
		rejection = next.amend(a.Claims[0].Consumer, a.Claims[0].Amounts[0])
	case Place:
		rejection = next.place(a.Claims[0])
	case MoveClaim:
		rejection = next.moveClaim(a.Claims[0].Consumer, a.KeepSource)
	case Release:
		rejection = next.release(a.Claims)
	case Reshape:
		rejection = next.reshape(a.Inventories, a.Claims)
	case WritePair:
		rejection = next.writePair(a.Total, a.Generation)
	case WriteBulk: // each of its two operations increments the generation
		next.Providers[Bulk].Generation += 2
	case CorrectTime:
	default:
		panic("not a write: " + kind)
	}
	if rejection != "" {
		return rejection
	}
	next.Revision++
	*s = next
	return ""
}

// explainsRejection reports whether the store may reject a write in this state, with the code that it got.
//
// The store may reject a move after which one provider of a claim is no longer below another. It need not: older versions
// lack that rule, and it exempts claims of only ids.
func (s *State) explainsRejection(o *Op) bool {
	next := *s
	code := next.Apply(o.Kind, &o.Args)
	if code == "" && o.Kind == Move && s.hasClaimPartedIn(&next) {
		code = codeInventoryInUse
	}
	return code == o.Code
}

// hasClaimPartedIn reports whether a provider of a claim is below another of them in s, but not in next.
func (s *State) hasClaimPartedIn(next *State) bool {
	for c := range s.Consumers {
		for _, a := range s.Consumers[c].Held {
			for _, b := range s.Consumers[c].Held {
				if a.Amount != 0 && b.Amount != 0 && s.isWithin(a.Provider, b.Provider) && !next.isWithin(a.Provider, b.Provider) {
					return true
				}
			}
		}
	}
	return false
}

// isWithin reports whether p, which may be NoParent, is top or one of its descendants.
func (s *State) isWithin(p, top int8) bool {
	for p != NoParent && p != top {
		p = s.Providers[p].Parent
	}
	return p == top
}

// ApplyIf applies an accepted write and reports whether accept approves the resulting state; if not, s is
// unchanged. If the store may have forgotten a deletion of something the write recreates, both cases
// are tried.
func (s *State) ApplyIf(kind Kind, a *Args, accept func(*State) bool) bool {
	var open []*int32
	next := *s
	if kind == Create && next.Gone.Providers[a.Provider] < 0 {
		open = append(open, &next.Gone.Providers[a.Provider])
	}
	for _, c := range a.Claims {
		if gone := &next.Gone.Consumers[c.Consumer]; *gone < 0 {
			open = append(open, gone)
		}
	}
	for remembered := range 1 << len(open) {
		next = *s
		for i, gone := range open {
			if remembered>>i&1 == 1 {
				*gone = -*gone
			}
		}
		recreated := kind == Create && next.Gone.Providers[a.Provider] > 0
		if next.Apply(kind, a) != "" {
			continue
		}
		good := accept(&next)
		if !good && recreated && !s.RemembersDeletions { // the cluster may have switched to the newer rules; see create
			next.Providers[a.Provider].Generation--
			good = accept(&next)
		}
		if good {
			*s = next
			return true
		}
	}
	return false
}

// limitedUsage returns how much LimitedProject holds.
func (s *State) limitedUsage() (sum int) {
	for c := int8(SharedConsumers); c < Consumers; c++ {
		if ProjectOf(c) == LimitedProject {
			sum += int(s.Consumers[c].Held[0].Amount)
		}
	}
	return sum
}

func (s *State) exists(p int8) bool { return s.Providers[p].Exists }

func (s *State) create(p, parent int8, total int32) string {
	switch {
	case parent != NoParent && !s.exists(parent):
		return codeProviderNotFound
	case s.exists(p):
		return codeProviderExists
	}
	// Setting the inventory in the same transaction increments the generation.
	generation := firstGeneration(s.Gone.Providers[p]) + 1
	if s.RemembersDeletions && s.Gone.Providers[p] > 0 {
		generation-- // it starts at 0 and resumes the old generation only with its first change
	}
	s.Providers[p] = ProviderState{Exists: true, Parent: parent, Total: total, Generation: generation}
	s.Gone.Providers[p] = 0
	return ""
}

// firstGeneration returns the initial generation of an object whose last generation was gone.
func firstGeneration(gone int32) int32 {
	if gone <= 0 {
		return 0
	}
	return gone + 1
}

// deleted returns the value to store in Gone for a deleted object's generation.
func (s *State) deleted(generation int32) int32 {
	if s.RemembersDeletions {
		return generation
	}
	return -generation
}

func (s *State) remove(p int8) string {
	if !s.exists(p) {
		return codeProviderNotFound
	}
	for i := range s.Providers {
		if s.Providers[i].Exists && s.Providers[i].Parent == p {
			return codeHasChildren
		}
	}
	for c := range s.Consumers {
		for _, held := range s.Consumers[c].Held {
			if held.Amount != 0 && held.Provider == p {
				return codeInUse
			}
		}
	}
	s.Gone.Providers[p] = s.deleted(s.Providers[p].Generation)
	s.Providers[p] = ProviderState{}
	return ""
}

func (s *State) move(p, parent int8) string {
	parentMissing := parent != NoParent && !s.exists(parent)
	if !s.exists(p) || parentMissing {
		return codeProviderNotFound
	}
	if s.isWithin(parent, p) {
		return codeLoop
	}
	s.Providers[p].Parent = parent
	return ""
}

func (s *State) setInventory(p int8, total int32) string {
	if !s.exists(p) {
		return codeProviderNotFound
	}
	s.Providers[p].Total = total
	s.Providers[p].Generation++
	return ""
}

// claim replaces the consumers' allocations. With checkCapacity, increased usage must fit the provider;
// otherwise the caller checks the final state.
func (s *State) claim(claims []ConsumerClaim, checkCapacity bool) string {
	var delta [Providers]int32
	var bump [Providers]bool
	for _, c := range claims {
		old := &s.Consumers[c.Consumer]
		for _, held := range old.Held {
			if held.Amount != 0 {
				delta[held.Provider] -= int32(held.Amount)
			}
		}
		if len(c.Amounts) == 0 {
			if !old.Exists() {
				return codeConsumerNotFound
			}
			for _, held := range old.Held {
				if held.Amount != 0 {
					bump[held.Provider] = true
				}
			}
			s.Gone.Consumers[c.Consumer] = s.deleted(old.Generation)
			*old = ConsumerState{}
			continue
		}
		next := ConsumerState{Generation: old.Generation + 1}
		if gone := firstGeneration(s.Gone.Consumers[c.Consumer]); !old.Exists() && gone != 0 {
			next.Generation = gone
		}
		s.Gone.Consumers[c.Consumer] = 0
		for i, a := range c.Amounts {
			switch {
			case !s.exists(a.Provider):
				return codeProviderNotFound
			case s.Providers[a.Provider].Total == 0:
				return codeInventoryNotFound
			}
			delta[a.Provider] += int32(a.Amount)
			bump[a.Provider] = true
			next.Held[i] = a
		}
		next.Sort()
		*old = next
	}
	for p := range delta {
		provider := &s.Providers[p]
		if checkCapacity && delta[p] > 0 && provider.Used+delta[p] > provider.Total {
			return codeCapacityExceeded
		}
		provider.Used += delta[p]
		if bump[p] {
			provider.Generation++
		}
	}
	return ""
}

// Sort puts the allocations in canonical order.
func (c *ConsumerState) Sort() {
	held := c.Held[:]
	if end := slices.Index(held, Amount{}); end >= 0 {
		held = held[:end]
	}
	slices.SortFunc(held, func(a, b Amount) int { return cmp.Compare(a.Provider, b.Provider) })
}

// amend replaces a consumer's allocations with what it has in s, plus change. A drop ends a migration.
func (s *State) amend(consumer int8, change Amount) string {
	switch {
	case !s.Consumers[consumer].Exists():
		return codeConsumerNotFound
	case !s.exists(change.Provider):
		return codeProviderNotFound
	}
	var all []Amount
	for _, held := range s.Consumers[consumer].Held {
		if held.Provider == change.Provider {
			change.Amount += held.Amount
		} else if held.Amount != 0 {
			all = append(all, held)
		}
	}
	if change.Amount > 0 {
		all = append(all, change)
	}
	if change.Amount < 0 || all == nil {
		return codeInvalid
	}
	kept := Conditions{HasTrait: s.Consumers[consumer].Conditions.HasTrait}
	rejection := s.claim([]ConsumerClaim{{Consumer: consumer, Amounts: all}}, true)
	s.Consumers[consumer].Conditions = kept
	return rejection
}

func (s *State) release(claims []ConsumerClaim) string {
	generations := s.generations()
	if rejection := s.claim(claims, true); rejection != "" {
		return rejection
	}
	for p := range s.Providers { // a release does not change provider generations
		s.Providers[p].Generation = generations[p]
	}
	return ""
}

func (s *State) generations() (g [Providers]int32) {
	for p := range s.Providers {
		g[p] = s.Providers[p].Generation
	}
	return g
}

// reshape increments the generation of each listed provider twice: before and after the claims move.
func (s *State) reshape(inventories []Inventory, claims []ConsumerClaim) string {
	for _, i := range inventories {
		if !s.exists(i.Provider) {
			return codeProviderNotFound
		}
	}
	for _, i := range inventories {
		s.Providers[i.Provider].Total = i.Total
		s.Providers[i.Provider].Generation += 2
	}
	before := s.Providers
	if rejection := s.claim(claims, false); rejection != "" {
		return rejection
	}
	for p := range s.Providers {
		if s.Providers[p].Used > before[p].Used && s.Providers[p].Used > s.Providers[p].Total {
			return codeCapacityExceeded
		}
	}
	return ""
}

func (s *State) writePair(total int32, generation *int32) string {
	left, right := &s.Providers[PairLeft], &s.Providers[PairRight]
	if generation != nil && left.Generation != *generation {
		return codeConflict
	}
	left.Total, right.Total = total, total
	left.Generation++
	right.Generation++
	return ""
}

func (s *State) rootOf(p int8) int8 {
	for s.Providers[p].Parent != NoParent {
		p = s.Providers[p].Parent
	}
	return p
}

// Explains reports whether reading this state would return o's result.
func (s *State) Explains(o *Op) bool {
	if o.Revision != 0 && o.Revision != s.Revision {
		return false
	}
	if o.Kind == ReadConsumer {
		n := int(o.Args.Claims[0].Consumer)
		c := s.Consumers[n]
		if o.Outcome == Rejected {
			return o.Code == codeConsumerNotFound && !c.Exists()
		}
		return c.Exists() && s.hasConsumer(n, o.Consumers[n])
	}
	switch {
	case o.Outcome != OK:
		return false
	case o.Kind == ReadConsumers:
		return s.hasConsumers(o.Consumers)
	case o.Kind == ReadProviders:
		return s.Providers == *o.Providers
	}
	for p := range s.Providers {
		want := ProviderState{}
		if s.Providers[p].Exists && s.rootOf(int8(p)) == o.Args.Provider {
			want = s.Providers[p]
		}
		if want != o.Providers[p] {
			return false
		}
	}
	return true
}

// hasGenerations reports whether the generations in a write's response match the state.
func (s *State) hasGenerations(reported []Reported) bool {
	for _, t := range reported {
		have := int32(0)
		if t.Consumer {
			have = s.Consumers[t.Number].Generation
		} else {
			have = s.Providers[t.Number].Generation
		}
		if have != t.Generation {
			return false
		}
	}
	return true
}

// String shows the state in a few lines.
func (s *State) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "revision %d", s.Revision)
	for p, at := range s.Providers {
		if at.Exists {
			fmt.Fprintf(&b, "\n  %s: below %d, %d of %d used, generation %d", ProviderName(p), at.Parent, at.Used, at.Total, at.Generation)
		}
	}
	for c, at := range s.Consumers {
		if at.Exists() {
			fmt.Fprintf(&b, "\n  consumer %d: %v, generation %d, %+v", c, at.Held, at.Generation, at.Conditions)
		}
	}
	return b.String()
}
