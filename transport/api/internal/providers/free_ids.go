package providers

import (
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
	"github.com/treenode/treenode/transport/api/internal/apierr"
	"github.com/treenode/treenode/transport/api/internal/listing"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/wire"
)

// maxFreeRanges limits the free ranges in one page. It is low, because the route can be batched.
const maxFreeRanges = 1000

// freeCursor is the position at which a page of free ranges begins. It stays valid whatever is claimed or removed.
type freeCursor struct {
	class string
	id    idset.ID
}

func (f freeCursor) String() string { return f.class + ":" + f.id.String() }

func parseFreeCursor(text string) (freeCursor, error) {
	if text == "" {
		return freeCursor{}, nil
	}
	class, idText, _ := strings.Cut(text, ":")
	id, err := idset.Parse(idText)
	if err != nil {
		return freeCursor{}, apierr.New(wire.CodeInvalid, "after", "%q is not a valid page cursor: use the \"next\" value of the previous page", apierr.Excerpt(text))
	}
	return freeCursor{class, id}, nil
}

// addFreeIDs adds a page of p's free ranges to an answer that has its inventories, if the request asks for them.
func addFreeIDs(c *rest.Call, p tree.Provider, answer *wire.InventoriesAnswer) error {
	wanted, err := c.BoolParam("free_ids")
	if err != nil {
		return err
	}
	if !wanted {
		if c.Query.Has("limit") || c.Query.Has("after") {
			return apierr.New(wire.CodeInvalid, "free_ids", "\"limit\" and \"after\" need free_ids=true")
		}
		return nil
	}
	limit, err := listing.LimitParam(c, maxFreeRanges)
	if err != nil {
		return err
	}
	start, err := parseFreeCursor(c.Query.Get("after"))
	if err != nil {
		return err
	}
	answer.FreeIDs, answer.Next = freePage(p, slices.Sorted(maps.Keys(answer.Inventories)), start, limit)
	return nil
}

// freePage returns up to limit free ranges of the sorted classes, and the cursor of the next page, if there is one.
func freePage(p tree.Provider, classes []string, start freeCursor, limit int) (page map[string]string, next string) {
	page = map[string]string{}
	for _, class := range classes {
		if class < start.class || p.IDs(class) == "" {
			continue
		}
		if class != start.class {
			start = freeCursor{class: class}
		}
		var bounds []idset.ID
		for first, last := range p.FreeIDs(class, start.id) {
			if limit == 0 {
				next = freeCursor{class, first}.String()
				break
			}
			bounds = append(bounds, first, last)
			limit--
		}
		if bounds != nil || next == "" { // an empty text would say that the inventory is full
			page[class] = idset.Ranges(idset.ListOf(bounds)).String()
		}
		if next != "" {
			break
		}
	}
	return page, next
}
