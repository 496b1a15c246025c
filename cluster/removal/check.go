package removal

import (
	"math"
	"runtime"
	"sync"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/memlimit"
)

// maxSmallCost is the cost up to which a removal is never refused, so that there is always a way to free memory.
const maxSmallCost = 4 << 20

// IsSmall reports whether a removal of the given cost needs no check.
func IsSmall(cost int) bool { return cost <= maxSmallCost }

// Check returns errs.TooLarge if this process has fewer than cost bytes free, or if freeElsewhere is less than cost.
func Check(cost, freeElsewhere int) error {
	if cost > memlimit.Free() {
		runtime.GC() // more may have become free since the last collection
	}
	free := min(memlimit.Free(), freeElsewhere)
	if cost <= free {
		return nil
	}
	return errs.New(errs.TooLarge, nil, "this change needs about %d MiB of memory before it frees any, but a node has only %d MiB free; "+
		"do it in parts: a provider's children before the provider, a user's claims before the user, and a smaller range of ids "+
		"(see docs/operating/troubleshooting.md, \"Memory is full\")", cost>>20+1, free>>20)
}

// largeTrial keeps two trials from counting on the same free memory.
var largeTrial sync.Mutex

// BeginTrial returns an error unless this process has the memory to apply txn to a copy of s. Otherwise the caller
// must call done once it has applied txn.
func BeginTrial(s *tree.State, txn tree.Txn) (done func(), _ error) {
	cost := Cost(s, txn)
	if IsSmall(cost) {
		return func() {}, nil
	}
	largeTrial.Lock()
	if err := Check(cost, math.MaxInt); err != nil {
		largeTrial.Unlock()
		return nil, err
	}
	return largeTrial.Unlock, nil
}
