package watch

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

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
