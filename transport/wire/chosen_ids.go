package wire

// IDs returns the ids that the consumer has of a numbered class, in the order of its allocations. An id is unique
// only within its provider, which Allocations names.
func (c Chosen) IDs(class string) []string {
	var ids []string
	for _, a := range c.Allocations {
		ids = append(ids, a.IDs[class]...)
	}
	return ids
}
