package cli

import (
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/internal/jobfield"
	"github.com/treenode/treenode/transport/wire"
)

func TestDrainNamesJobsWithPartsLeft(t *testing.T) {
	s := newJobStore(t)
	for id, c := range map[string]struct{ host, part string }{"c0000001": {"login", "1"}, "c0000002": {"login", "2"}, "c0000003": {"desk", "1"}} {
		spec := wire.JobSpec{ID: id, Name: "big", User: "ann", Host: c.host}
		order.SetField(&spec, jobfield.Part, c.part)
		order.SetField(&spec, jobfield.MaxParts, "2")
		succeed(t, s.Store, "claim", "replace", consumerOfID(id), "host-2:VCPU=1", "--for", "1h", "--user", "ann")
		s.apply(wire.Op{Hold: &wire.HoldConsumer{Consumer: consumerOfID(id), LeaseSeconds: 600}})
		s.apply(wire.Op{StartJob: &wire.StartJob{Job: spec, Consumer: consumerOfID(id), Machine: "host-2"}})
	}
	succeed(t, s.Store, "provider", "create", "login")
	s.expect("drain login", 0, "login is out of service.", "Job c0000001 (big) of ann runs on host-2. Its next part cannot start while login, *", "login has no claims. *")
	hasInOrder(t, succeed(t, s.Store, "drain", "login", "-o", "json"), `"continued"`, "c0000001")
}
