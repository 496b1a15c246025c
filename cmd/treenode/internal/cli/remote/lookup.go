package remote

import (
	"cmp"
	"context"
	"time"

	"github.com/treenode/treenode/client"
)

const (
	// CompletionTimeout is how long a shell waits for names.
	CompletionTimeout = time.Second
	// MaxCompletions limits how many names are offered to the shell.
	MaxCompletions = 1000
)

// NameLister fetches names from the cluster. args are the preceding command-line arguments.
type NameLister func(ctx context.Context, s *Session, args []string) []string

// ProviderNames is a NameLister for providers.
func ProviderNames(ctx context.Context, s *Session, _ []string) []string {
	page, err := s.ProvidersPage(ctx, client.ProviderFilter{}, MaxCompletions, "")
	if err != nil {
		return nil
	}
	all := make([]string, len(page.Providers))
	for i, p := range page.Providers {
		all[i] = p.Name
	}
	return all
}

// ConsumerNames is a NameLister for consumers. A consumer without a name is listed by UUID.
func ConsumerNames(ctx context.Context, s *Session, _ []string) []string {
	page, err := s.ConsumersPage(ctx, MaxCompletions, "")
	if err != nil {
		return nil
	}
	all := make([]string, len(page.Consumers))
	for i, c := range page.Consumers {
		all[i] = cmp.Or(c.Name, c.UUID)
	}
	return all
}

// ClassNames is a NameLister for resource classes.
func ClassNames(ctx context.Context, s *Session, _ []string) []string {
	all, err := s.ResourceClasses(ctx)
	if err != nil {
		return nil
	}
	return all
}

// TraitNames is a NameLister for traits.
func TraitNames(ctx context.Context, s *Session, _ []string) []string {
	all, err := s.Traits(ctx)
	if err != nil {
		return nil
	}
	return all
}
