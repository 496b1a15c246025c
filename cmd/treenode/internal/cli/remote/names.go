package remote

import (
	"context"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// askedSingly is up to how many providers are asked for one by one, to learn
// their names.
const askedSingly = 20

// NameIndex has names of providers by UUID.
type NameIndex map[string]string

// Name is how people read a provider: by its name, or by its UUID if nobody knows
// the name.
func (b NameIndex) Name(id string) string {
	if name := b[id]; name != "" {
		return name
	}
	return id
}

// Label is how people read a provider who asked for UUIDs, too.
func (b NameIndex) Label(id string, uuids bool) string {
	if name := b.Name(id); name != id && uuids {
		return name + " (" + id + ")"
	}
	return b.Name(id)
}

// AddUUIDsFlag gives a command the flag that shows UUIDs beside names.
func AddUUIDsFlag(cmd *cobra.Command, uuids *bool) {
	cmd.Flags().BoolVar(uuids, "uuids", false, "show the UUIDs, too")
}

// LookupNames looks up the names of providers that are not among those known. One that
// can't be had, because it has gone or may not be seen, is left out.
func (s *Session) LookupNames(ctx context.Context, known []wire.Provider, uuids ...string) NameIndex {
	b := NameIndex{}
	for _, p := range known {
		b[p.UUID] = p.Name
	}
	missing := map[string]bool{}
	for _, id := range uuids {
		if _, there := b[id]; id != "" && !there {
			missing[id] = true
		}
	}
	if len(missing) > askedSingly {
		for p, err := range s.Providers(ctx, client.ProviderFilter{}) {
			if err != nil {
				break
			}
			b[p.UUID] = p.Name
		}
		return b
	}
	for id := range missing {
		if p, err := s.Provider(ctx, id); err == nil {
			b[id] = p.Name
		}
	}
	return b
}

// NamedProvider is a provider with its parent's name.
type NamedProvider struct {
	wire.Provider
	ParentName string `json:"parent_name,omitempty"`
}

// namedAllocation is an allocation with its provider's name.
type namedAllocation struct {
	wire.Allocation
	ProviderName string `json:"provider_name,omitempty"`
}

// NamedConsumer is a consumer whose allocations have names.
type NamedConsumer struct {
	wire.Consumer
	Allocations []namedAllocation `json:"allocations"`
}

// WithNames puts names to what a consumer claims.
func (b NameIndex) WithNames(c wire.Consumer) NamedConsumer {
	named := NamedConsumer{c, make([]namedAllocation, len(c.Allocations))}
	for i, a := range c.Allocations {
		named.Allocations[i] = namedAllocation{a, b[a.Provider]}
	}
	return named
}

// ProvidersOf are the UUIDs that a consumer claims something of.
func ProvidersOf(c wire.Consumer) []string {
	uuids := make([]string, len(c.Allocations))
	for i, a := range c.Allocations {
		uuids[i] = a.Provider
	}
	return uuids
}

// nameOf is the name of a provider that an error is about.
func (s *Session) nameOf(provider string) string {
	if _, err := uuid.Parse(provider); err != nil {
		return provider // it was given by name
	}
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), AdviceTimeout)
	defer cancel()
	return s.LookupNames(ctx, nil, provider).Name(provider)
}
