package unmet

import (
	"fmt"
	"sync"
	"testing"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// A Log retains only the most recent queries, and calls the callback of every
// query.
func TestLog(t *testing.T) {
	s, _, err := tree.New().Apply(1, tree.Txn{Ops: []tree.Op{tree.CreateProvider{UUID: tree.UUID{1}, Name: "host"}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := &candidates.Request{Nested: true, Groups: []candidates.Group{{Resources: []candidates.Resource{{Class: "VCPU", Amount: 1}}}}}
	var l Log
	var wg sync.WaitGroup
	var mu sync.Mutex
	counts := map[string]int{}
	const total = maxQueries + 7
	wg.Add(total)
	for i := range total {
		l.Add(wire.UnmetQuestion{Request: fmt.Sprint(i), Global: fmt.Sprint("by ", i%2)}, s, r, func(condition string) {
			mu.Lock()
			counts[condition]++
			mu.Unlock()
			wg.Done()
		})
	}
	wg.Wait()
	if counts["class"]+counts["unexplained"] != total || counts["class"] < maxPending {
		t.Errorf("counted %v", counts)
	}
	if all := l.Of(""); len(all) != maxQueries || all[0].Request != fmt.Sprint(total-1) || all[maxQueries-1].Request != "7" {
		t.Errorf("%d questions are kept, from %s", len(all), all[0].Request)
	}
	if some := l.Of("by 0"); len(some) != maxQueries/2 {
		t.Errorf("%d questions came with the id", len(some))
	}
	if one := l.Of("9"); len(one) != 1 || one[0].Global != "by 1" {
		t.Errorf("by its own id: %+v", one)
	}
}
