package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/audit"
)

func TestChangesAndMembersAreAudited(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.options.AuditDir = t.TempDir()
		leader.options.AuditFileBytes, leader.options.AuditFiles = 1<<20, 1
		index := leader.write()
		leader.restart()
		leader.awaitIndex(index)
		leader.addUser()
		added := leader.addNonvoter("b")
		must(t, leader.FlushAudit())
		var records strings.Builder
		for line, err := range audit.Lines(leader.options.AuditDir) {
			must(t, err)
			fmt.Fprintf(&records, "%+v\n", line.Record)
		}
		for _, want := range []string{"add_user", leader.id + " at a voter", added.id + " at b nonvoter"} {
			if !strings.Contains(records.String(), want) {
				t.Errorf("got these records, want one with %q:\n%s", want, &records)
			}
		}
	})
}
