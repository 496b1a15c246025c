package cli

import (
	"strings"
	"testing"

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
