package waitqueue

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/fsm/tree"
)

func TestListHasEachPersonsFirstClaimAndMarksThoseAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := timedLine(t)
		for _, user := range []string{"bob", "cyd", "dan"} {
			(&visitor{rig: ann.rig, user: user, gpus: 4}).want(false, "behind the others")
		}
		all, _, err := ann.queue.List(t.Context(), Selection{Limit: 10})
		if err != nil {
			t.Fatal(err)
		}
		items, _, err := ann.queue.List(t.Context(), Selection{Limit: 1, Sweeps: 3, AheadOf: all[2].ID})
		var got string
		for _, item := range items {
			got += fmt.Sprintf("%d %s %t; ", item.Position, item.User, item.IsAhead)
		}
		if want := "1 ann true; 2 bob true; 4 cyd false; "; got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	})
}

func TestListShowsOtherPeopleWhenOnePersonHasManyJobNames(t *testing.T) {
	counter := newSweepCounter(2)
	var listed []sweep
	for _, key := range []sweep{{"eva", "a"}, {"eva", "b"}, {"eva", "c"}, {"zoe", "a"}, {"zoe", "b"}, {"ann", "a"}} {
		if counter.add(key, nil) {
			listed = append(listed, key)
		}
	}
	if got, want := fmt.Sprint(listed), "[{eva a} {eva b} {zoe a}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestHostsSelectClaimsThatMayUseThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, host, other := newRig(t), tree.UUID{2}, tree.UUID{3}
		r.apply(tree.CreateProvider{UUID: other, Name: "other"})
		for _, c := range []struct {
			hosts Hosts
			below tree.UUID
			want  bool
		}{
			{Hosts{Below: []tree.UUID{other}}, tree.UUID{}, true}, {Hosts{Below: []tree.UUID{other}}, host, false},
			{Hosts{Below: []tree.UUID{other, host}}, gpuUUID(1), true}, {Hosts{Below: []tree.UUID{gpuUUID(1)}}, host, true},
			{Hosts{Patterns: []string{"x", "h*"}}, gpuUUID(1), true}, {Hosts{Patterns: []string{"gpu*"}}, host, false},
		} {
			if got := c.hosts.reach(r.view.Load().Tree, c.below); got != c.want {
				t.Errorf("got %t, want %+v", got, c)
			}
		}
	})
}
