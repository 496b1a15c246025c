package status

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/wire"
)

// maxOthers limits wire.Status.Others.
const maxOthers = 100

// others returns the selected claims that no GPU and no pool shows, and how many it omitted. So a status has
// every job, and that of a person has all that "treenode claim release --mine" ends.
func (b *builder) others() (list []wire.OtherClaim, omitted int64) {
	if b.Free || b.Idle {
		return nil, 0
	}
	everyone := b.Owner == cluster.Owner{}
	for id := range b.state.Holds(tree.UUID{}) {
		c, ok := b.state.FindConsumer(id)
		if !ok || !b.owns(c) {
			continue
		}
		if details, _ := c.Details(); everyone && details.PID == 0 {
			continue
		}
		host, selected := b.hostOfOther(c)
		switch {
		case !selected:
		case len(list) == maxOthers:
			omitted++
		default:
			other := wire.OtherClaim{Host: host.Name(), Resources: map[string]int64{}, Holder: holderOf(b.state, c)}
			for _, a := range c.Allocations() {
				other.Resources[a.Class] += a.Amount
			}
			list = append(list, other)
		}
	}
	slices.SortStableFunc(list, func(a, b wire.OtherClaim) int {
		return cmp.Or(compareNames(a.Host, b.Host), a.Holder.Since.Compare(b.Holder.Since))
	})
	return list, omitted
}

// hostOfOther returns the first selected host of a claim. It reports false if there is none, or if a GPU or a
// pool shows the claim.
func (b *builder) hostOfOther(c tree.Consumer) (host tree.Provider, selected bool) {
	for _, a := range c.Allocations() {
		if a.Class == gpu.Class || b.isPool(a.Provider) {
			return host, false
		}
		if !selected {
			host = b.hosts.hostOf(a.Provider)
			selected = b.selects(a.Provider, host)
			if countClasses(host) == 0 && b.isLoose(a.Provider, a.Class) { // a board's name says more than that of its lab
				host = a.Provider
			}
		}
	}
	return host, selected
}

func (b *builder) isPool(p tree.Provider) bool {
	_, hasParent := p.Parent()
	return p.HasTrait(machinemark.Sharing) || (!hasParent && b.isStandalonePool(p))
}
