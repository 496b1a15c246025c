package watch

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/show"
	"github.com/treenode/treenode/transport/wire"
)

func TestWatchShowsEveryListedKind(t *testing.T) {
	for _, listed := range [][]string{kindNames[:1], kindNames[3:6], kindNames[len(kindNames)-2:]} {
		set, err := parseKinds(strings.Join(listed, ","))
		if err != nil {
			t.Fatal(err)
		}
		for _, kind := range append([]string{"unknown"}, kindNames...) {
			if got, want := set.has(kind), slices.Contains(listed, kind); got != want {
				t.Errorf("kinds %q: got has(%s) = %t, want %t", listed, kind, got, want)
			}
		}
	}
}

func TestFiltersForProjectAndConsumerMustBothMatch(t *testing.T) {
	a, b := tree.UUID{0: 1}, tree.UUID{0: 2}
	f := eventFilter{project: "web", consumer: a}
	got := []bool{f.matchesOwner(a, "web"), f.matchesOwner(a, "db"), f.matchesOwner(b, "web")}
	if want := []bool{true, false, false}; !slices.Equal(got, want) {
		t.Errorf("got %v for both, only the consumer and only the project, want %v", got, want)
	}
	for _, f := range []eventFilter{{project: "web"}, {consumer: a}, {mirror: mirrorConsumers}} {
		if !f.needsConsumers() {
			t.Errorf("%+v is allowed without the right to read claims, want it to need that right", f)
		}
	}
}

// The audit record of a large command is truncated, and may lack the very changes that a watch is about.
func TestWatchCountsItsOwnPartOfALargeCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode()
		s := newTestServer(t, node, testConfig{})
		before := node.View().Index
		const inventories = `{"VCPU": {"total": 1}, "PGPU": {"total": 1}, "MEMORY_MB": {"total": 1}, "DISK_GB": {"total": 1}}`
		var providers []string
		for i := range show.MaxChanges/4 + 1 {
			providers = append(providers, fmt.Sprintf(`{"name": "p%d", "inventories": %s}`, i, inventories))
		}
		if status, text := doRequest(t, s, "POST", "/v1/populate", `{"providers": [`+strings.Join(providers, ",")+`]}`); status != 200 {
			t.Fatalf("populate: got %d %s, want 200", status, text)
		}
		count := func(query string) (listed, omitted int) {
			_, body := doRequest(t, s, "GET", fmt.Sprintf("/v1/watch?after=%d&kinds=inventory&%s", before, query), "")
			for line := range strings.Lines(body) {
				var event wire.Event
				if err := json.Unmarshal([]byte(line), &event); err != nil {
					t.Fatal(err)
				}
				if event.Change != nil {
					listed, omitted = listed+len(event.Change.Changes), omitted+event.Change.MoreChanges
				}
			}
			return listed, omitted
		}
		each, omitted := count(fmt.Sprintf("below=p%d", len(providers)-1))
		if each == 0 || omitted != 0 {
			t.Errorf("the last provider: got %d changes and %d omitted, want some and none", each, omitted)
		}
		if listed, omitted := count("objects=false"); listed != show.MaxChanges || listed+omitted != each*len(providers) {
			t.Errorf("all providers: got %d changes and %d omitted, want %d of %d", listed, omitted, show.MaxChanges, each*len(providers))
		}
	})
}
