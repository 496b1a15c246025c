package watch

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// watchedProviders returns the sorted names of the providers that a watch reports as written and as removed.
func watchedProviders(t *testing.T, s *testServer, state *tree.State, query string) (written, removed string) {
	t.Helper()
	status, body := doRequest(t, s, "GET", "/v1/watch?"+query, "")
	if status != 200 {
		t.Fatalf("%s: got %d %s, want 200", query, status, body)
	}
	var writtenNames, removedNames []string
	for line := range strings.Lines(body) {
		var event wire.Event
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Fatal(err)
		}
		for _, p := range event.Providers {
			writtenNames = append(writtenNames, p.Name)
		}
		for _, text := range event.RemovedProviders {
			id, _ := tree.ParseUUID(text)
			p, _ := state.Find(tree.ByUUID(id))
			removedNames = append(removedNames, p.Name())
		}
	}
	slices.Sort(writtenNames)
	slices.Sort(removedNames)
	return strings.Join(writtenNames, " "), strings.Join(removedNames, " ")
}

// A move within one tree does not write the descendants, but they enter and leave a watch all the same.
func TestMovedProviderTakesItsSubtreeAlong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const subtree = "gpu host nic numa"
		node := newNode()
		s := newTestServer(t, node, testConfig{})
		write := func(method, path, body string) {
			if status, text := doRequest(t, s, method, path, body); status != 200 {
				t.Fatalf("%s %s: got %d %s, want 200", method, path, status, text)
			}
		}
		write("POST", "/v1/populate", `{"providers": [{"name": "room"}, {"name": "other-room"},
			{"name": "watched", "parent": "room"}, {"name": "shelf", "parent": "watched"}, {"name": "beside", "parent": "room"},
			{"name": "host", "parent": "watched"}, {"name": "nic", "parent": "host"}, {"name": "numa", "parent": "host"}, {"name": "gpu", "parent": "numa"}]}`)
		for _, move := range []struct{ parent, written, removed string }{
			{parent: `"beside"`, removed: subtree},
			{parent: `"room"`},
			{parent: `"shelf"`, written: subtree},
			{parent: `"watched"`, written: "host"},
			{parent: `"other-room"`, removed: subtree},
			{parent: `"watched"`, written: subtree},
			{parent: `null`, removed: subtree},
		} {
			before := node.View()
			write("PATCH", "/v1/providers/host", `{"parent": `+move.parent+`}`)
			for filter, showsProviders := range map[string]bool{
				"objects=true": true, "objects=true&kinds=provider": true, "mirror=providers": true, "mirror=consumers": true,
				"objects=false": false, "objects=true&kinds=trait": false, "objects=true&project=p": false,
			} {
				want := move
				if !showsProviders {
					want.written, want.removed = "", ""
				}
				written, removed := watchedProviders(t, s, before.Tree, fmt.Sprintf("below=watched&after=%d&%s", before.Index, filter))
				if written != want.written || removed != want.removed {
					t.Errorf("move to %s, with %s: got the written %q and the removed %q, want %q and %q", move.parent, filter, written, removed, want.written, want.removed)
				}
			}
		}
	})
}

// The hub finds a watch by any of a claim's allocations, also if a change touches no provider.
func TestChangeOfClaimReachesWatchOfEveryAllocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const consumer = "0a3e3a52-0000-4000-8000-000000000001"
		node := newNode()
		s := newTestServer(t, node, testConfig{Ending: make(chan struct{})})
		write := func(method, path, body string) {
			if status, text := doRequest(t, s, method, path, body); status != 200 {
				t.Fatalf("%s %s: got %d %s, want 200", method, path, status, text)
			}
			synctest.Wait()
		}
		write("POST", "/v1/populate", `{"providers": [{"name": "rack"}, {"name": "unused"},
			{"name": "a", "inventories": {"VCPU": {"total": 1}}}, {"name": "b", "parent": "rack", "inventories": {"VCPU": {"total": 1}}}]}`)
		want := map[string]int{
			"below=a": 2, "below=b": 2, "project=web": 2, "project=db": 0, "consumer=" + consumer: 2,
			// Only a mirror of consumers hears of the new end.
			"below=a&mirror=consumers": 3, "below=b&mirror=consumers": 3, "below=rack&mirror=consumers": 3, "below=unused&mirror=consumers": 0,
		}
		var readers []*watchClient
		for query := range want {
			readers = append(readers, startWatch(t, s, query))
		}
		synctest.Wait()
		id, _ := tree.ParseUUID(consumer)
		claim := tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: id, Project: "web", Allocations: []tree.AllocationOf{
			{Provider: tree.ByName("a"), Class: "VCPU", Amount: 1}, {Provider: tree.ByName("b"), Class: "VCPU", Amount: 1},
		}}}}
		requestID, _ := node.RequestID()
		txn := tree.Txn{Ops: []tree.Op{claim, tree.SetHold{Consumer: id, For: 60e6}}}
		if r, err := node.Propose(t.Context(), fsm.Command{RequestID: requestID, Txn: txn}); err != nil || r.Refused != nil {
			t.Fatalf("the claim: got %v, %v, want success", r.Refused, err)
		}
		write("PUT", "/v1/consumers/"+consumer+"/hold", `{"for_seconds": 3600}`)
		write("DELETE", "/v1/consumers/"+consumer, "")
		time.Sleep(progressInterval) // fake time of the synctest bubble
		synctest.Wait()
		for _, r := range readers {
			if _, changes := r.read(t); len(changes) != want[r.query] {
				t.Errorf("%s: got the changes %q, want %d", r.query, changes, want[r.query])
			}
			r.leave()
		}
	})
}
