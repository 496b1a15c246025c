package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

func TestLimitNamesJobsOutsideTheQueue(t *testing.T) {
	s := newJobStore(t)
	s.submit(wire.JobSpec{ID: "b0000001", Name: "big", User: "eva", Wants: "PGPU=4,VCPU=8 (a100)", Fields: &wire.JobFields{"3": "28800"}})
	s.submit(wire.JobSpec{ID: "b0000002", Name: "small", User: "eva", Wants: "PGPU=1"})
	for _, c := range []struct{ command, want string }{
		{"limit set --every-user PGPU=2 --dry-run", "would affect 1 waiting job: JOB USER NAME EFFECT b0000001 eva big waits for a higher limit: it needs 4 PGPU, but user eva may hold only 2"},
		{"limit set --every-user duration=1h --dry-run", "b0000001 eva big waits for a higher limit: it needs 8h, but a claim of user eva may last only 1h"},
		{"limit set --every-user PGPU=2", "affects 1 waiting job: JOB USER NAME EFFECT b0000001 eva big waits for a higher limit"},
		{"limit set --user eva PGPU=4", "b0000001 eva big no longer waits for a higher limit"},
		{"limit remove --user eva PGPU", "b0000001 eva big waits for a higher limit"},
	} {
		out, _, _ := run(t, "", strings.Fields(c.command+" --endpoint "+s.URL)...)
		got := strings.Join(strings.Fields(out), " ")
		if !strings.Contains(got, c.want) || strings.Contains(got, "b0000002") {
			t.Errorf("%s: got %q, want only %q", c.command, got, c.want)
		}
	}
}

func TestLimitCommandsApplyEveryArgument(t *testing.T) {
	n := clienttest.New(t)
	for _, c := range []struct{ command, want string }{
		{"set --every-user VCPU=1,PGPU=2 DISK_GB=3 MEMORY_MB=4", "map[DISK_GB:3 MEMORY_MB:4 PGPU:2 VCPU:1]"},
		{"set --every-user VCPU=5 PGPU=6", "map[DISK_GB:3 MEMORY_MB:4 PGPU:6 VCPU:5]"},
		{"remove --every-user VCPU DISK_GB", "map[MEMORY_MB:4 PGPU:6]"},
	} {
		succeed(t, n, strings.Fields("limit "+c.command)...)
		limits, err := directClient(t, n).UserLimits(t.Context(), "")
		got := map[string]int64{}
		for _, l := range limits {
			got[l.ResourceClass] = l.Limit
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("limit %s: got %v and the error %v, want %s", c.command, got, err, c.want)
		}
	}
}
