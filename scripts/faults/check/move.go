package check

// This file models the claims that move. Only MachineA and MachineB have Trait, and each has room for all movers. So a
// move that keeps the claim's condition has one possible result, although the store searches for it.

// Conditions are what a claim remembers besides its amounts.
type Conditions struct {
	// HasTrait is set if every allocation requires Trait.
	HasTrait bool `json:"trait,omitempty"`
	// Source and Target are the machines of a migration, or 0.
	Source int8 `json:"source,omitempty"`
	Target int8 `json:"target,omitempty"`
}

// place makes a new claim that requires Trait.
func (s *State) place(claim ConsumerClaim) string {
	c := &s.Consumers[claim.Consumer]
	if c.Exists() {
		return codeConflict
	}
	rejection := s.claim([]ConsumerClaim{claim}, true)
	c.Conditions.HasTrait = true
	return rejection
}

// moveClaim moves a claim to the other machine.
func (s *State) moveClaim(consumer int8, keepSource bool) string {
	c := &s.Consumers[consumer]
	if !c.Exists() {
		return codeConsumerNotFound
	}
	if c.Conditions.Source != 0 {
		return codeInvalid
	}
	source := c.Held[0]
	target := Amount{Provider: MachineA + MachineB - source.Provider, Amount: source.Amount}
	amounts, conditions := []Amount{target}, c.Conditions
	if keepSource {
		amounts = append(amounts, source)
		conditions.Source, conditions.Target = source.Provider, target.Provider
	}
	rejection := s.claim([]ConsumerClaim{{Consumer: consumer, Amounts: amounts}}, true)
	c.Conditions = conditions
	return rejection
}

// hasConsumer reports whether a read of consumer c would return read.
func (s *State) hasConsumer(c int, read ConsumerState) bool {
	if !s.StoresConditions {
		read.Conditions = s.Consumers[c].Conditions
	}
	return read == s.Consumers[c]
}

// hasConsumers is hasConsumer for all consumers.
func (s *State) hasConsumers(read *[Consumers]ConsumerState) bool {
	for c := range read {
		if !s.hasConsumer(c, read[c]) {
			return false
		}
	}
	return true
}
