package applycmd

import (
	"fmt"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// These indexes let detectRenames check a new provider without visiting all others.

// withAmounts is a name or UUID together with a result of amountsOf.
type withAmounts struct{ key, amounts string }

// siblingIndex has the children of one provider that are not in the file.
type siblingIndex struct {
	parent      client.ProviderData // zero for roots, and if it is not loaded
	all         []client.ProviderData
	byUUID      map[string]int
	bySignature map[string][]int
	// bySuffix has the first name that ends in a suffix, and begins with something other than the parent's name.
	bySuffix map[withAmounts]string
}

func (f *Farm) indexSiblings(parent string, all []client.ProviderData) (*siblingIndex, error) {
	x := &siblingIndex{all: all, byUUID: map[string]int{}, bySignature: map[string][]int{}, bySuffix: map[withAmounts]string{}}
	if d, err := f.tree.Data(parent); err == nil && parent != "" {
		x.parent = d
	}
	for i, o := range all {
		signature, err := f.hardwareSignature(o)
		if err != nil {
			return nil, err
		}
		key, amounts := signatureKey(signature), amountsOf(o.Inventories)
		x.byUUID[o.UUID] = i
		x.bySignature[key] = append(x.bySignature[key], i)
		for at := 1; at < len(o.Name) && x.parent.UUID != ""; at++ {
			suffix := withAmounts{o.Name[at:], amounts}
			if strings.ContainsAny(suffix.key[:1], cmdutil.NameSeparators) && o.Name[:at] != x.parent.Name && x.bySuffix[suffix] == "" {
				x.bySuffix[suffix] = o.Name
			}
		}
	}
	return x, nil
}

// signatureKey returns the same string for equal results of hardwareSignature. Package fmt sorts the keys.
func signatureKey(signature map[string]string) string { return fmt.Sprintf("%q", signature) }

// adoptedBy returns the siblings that have the same inventory as the new host d, and are
// among the old parents of its children.
func (x *siblingIndex) adoptedBy(d client.ProviderData, oldParents []string) (found []int) {
	for _, id := range oldParents {
		if i, ok := x.byUUID[id]; ok && len(d.Inventories) > 0 && amountsOf(x.all[i].Inventories) == amountsOf(d.Inventories) {
			found = append(found, i)
		}
	}
	return found
}

// listedIndex describes the file's providers that the cluster already has.
type listedIndex struct {
	existing   map[withAmounts]bool // by parent UUID
	oldParents map[string][]string  // their UUIDs, by the parent that the file names
}

func (f *Farm) indexListed() (*listedIndex, error) {
	x := &listedIndex{existing: map[withAmounts]bool{}, oldParents: map[string][]string{}}
	for _, p := range f.Providers {
		if p.isNew {
			continue
		}
		d, err := f.tree.Data(p.id)
		if err != nil {
			return nil, err
		}
		x.existing[withAmounts{d.Parent, amountsOf(d.Inventories)}] = true
		x.oldParents[p.Parent] = append(x.oldParents[p.Parent], p.oldParent)
	}
	return x, nil
}
