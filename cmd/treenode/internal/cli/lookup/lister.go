package lookup

import (
	"cmp"
	"context"
	"time"

	"github.com/treenode/treenode/client"
)

const (
	// Timeout limits a lookup that a command can do without, such as one that only improves a message.
	Timeout = 2 * time.Second
	// MaxListed limits how many providers or consumers a NameLister returns.
	MaxListed = 1000
)

// NameLister fetches names from the cluster. args are the preceding command-line arguments.
type NameLister func(ctx context.Context, c *client.Client, args []string) []string

// ProviderNames is a NameLister for providers.
func ProviderNames(ctx context.Context, c *client.Client, _ []string) []string {
	page, err := c.ProvidersPage(ctx, client.ProviderFilter{}, MaxListed, "")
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
func ConsumerNames(ctx context.Context, c *client.Client, _ []string) []string {
	page, err := c.ConsumersOfPage(ctx, client.ConsumerFilter{}, MaxListed, "")
	if err != nil {
		return nil
	}
	all := make([]string, len(page.Consumers))
	for i, consumer := range page.Consumers {
		all[i] = cmp.Or(consumer.Name, consumer.UUID)
	}
	return all
}

// ClassNames is a NameLister for resource classes.
func ClassNames(ctx context.Context, c *client.Client, _ []string) []string {
	all, err := c.ResourceClasses(ctx)
	if err != nil {
		return nil
	}
	return all
}

// TraitNames is a NameLister for traits.
func TraitNames(ctx context.Context, c *client.Client, _ []string) []string {
	all, err := c.Traits(ctx)
	if err != nil {
		return nil
	}
	return all
}
