package client

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// IDRange is a range of ids in a numbered inventory. It includes First and Last, which may be equal.
type IDRange struct {
	ResourceClass string
	First, Last   string
}

// FreeIDs iterates over the ranges of a provider's ids that nobody holds, in the order of their classes and ids. It reads
// them in pages, which may be from different states. Iteration stops after the first error.
//
// To get a free id, just claim an amount: another caller may take a listed id first.
func (c *Client) FreeIDs(ctx context.Context, provider string) iter.Seq2[IDRange, error] {
	return pages(func(after string) ([]IDRange, string, error) {
		q := url.Values{"free_ids": {"true"}}
		if err := cmp.Or(need("provider", provider), page(q, 0, after)); err != nil {
			return nil, "", err
		}
		var resp wire.InventoriesAnswer
		if err := c.get(ctx, path("providers", provider, "inventories"), q, &resp); err != nil {
			return nil, "", err
		}
		var ranges []IDRange
		for _, class := range slices.Sorted(maps.Keys(resp.FreeIDs)) {
			for text := range strings.FieldsFuncSeq(resp.FreeIDs[class], func(r rune) bool { return r == ',' }) {
				first, last, _ := strings.Cut(text, "-")
				ranges = append(ranges, IDRange{class, first, cmp.Or(last, first)})
			}
		}
		return ranges, resp.Next, nil
	})
}
