package waitqueue

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestListHasGroupsOnlyWithConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, bob := line(t, 1, 1)
		cyd := &visitor{rig: ann.rig, user: "cyd", gpus: 1, without: []string{"HW_NIC_SRIOV"}}
		stay(time.Second, ann, bob, cyd)
		items, _, err := ann.queue.List(t.Context(), Selection{Limit: 3})
		if err != nil || len(items) != 3 {
			t.Fatalf("got %+v, %v; want 3 claims", items, err)
		}
		if got := items[0].Groups; got != nil {
			t.Errorf("got the groups %+v for a claim without conditions, want none", got)
		}
		if got := items[2].Groups; len(got) != 1 || !slices.Equal(got[0].Forbidden, cyd.without) {
			t.Errorf("got the groups %+v, want one that forbids %v", got, cyd.without)
		}
	})
}
