package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// One log entry can give an object the name that it takes from another.
func TestMirrorFindsObjectThatTookOverAName(t *testing.T) {
	table := newMirrorState().providers
	table.set("1", &wire.Provider{UUID: "1", Name: "a"})
	table.set("2", &wire.Provider{UUID: "2", Name: "b"})
	table.set("2", &wire.Provider{UUID: "2", Name: "a"})
	table.set("1", nil)
	for key, want := range map[string]string{"a": "2", "b": "", "1": ""} {
		if got, _ := table.find(key); got.UUID != want {
			t.Errorf("%s: got the provider %q, want %q", key, got.UUID, want)
		}
	}
}

func TestMirrorRejectsListingOfTwoClusters(t *testing.T) {
	var c *Client
	c = clientOf(t, func(*http.Request, string) any {
		c.clusterID.Store(new("restored"))
		return wire.Providers{}
	})
	c.clusterID.Store(new("old"))
	m := &Mirror{c: c, opts: MirrorOptions{Providers: true}}
	if _, err := m.list(t.Context()); CodeOf(err) != wire.CodeNotReady {
		t.Errorf("got %v, want %s", err, wire.CodeNotReady)
	}
}

func TestFollowerReportsWhatItMissed(t *testing.T) {
	consumers := func(text string) (all map[string]wire.Consumer) {
		if err := json.Unmarshal([]byte(text), &all); err != nil {
			t.Fatal(err)
		}
		return all
	}
	const same = `"same": {"uuid": "same", "generation": 1}`
	var got []string
	f := &follower{
		known: consumers(`{` + same + `, "gone": {"uuid": "gone", "generation": 1}, "gone2": {"uuid": "gone2", "generation": 1},
			"written": {"uuid": "written", "generation": 1}, "remade": {"uuid": "remade", "generation": 1}}`),
		yield: func(c ConsumerChange, _ error) bool {
			got = append(got, fmt.Sprintf("%s:%d>%d", c.Consumer, c.Before.Generation, c.After.Generation))
			return true
		},
	}
	for range 2 { // the second listing has no news
		f.compare(consumers(`{` + same + `, "new": {"uuid": "new", "generation": 1}, "written": {"uuid": "written", "generation": 2},
			"remade": {"uuid": "remade", "generation": 1, "updated_at": "2026-01-01T00:00:00Z"}}`))
	}
	slices.Sort(got)
	if want := []string{"gone2:1>0", "gone:1>0", "new:0>1", "remade:1>1", "written:1>2"}; !slices.Equal(got, want) {
		t.Errorf("got the changes of generations %q, want %q", got, want)
	}
}
