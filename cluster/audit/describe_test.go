package audit

import (
	"testing"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

func TestEachCommandIsRecordedWithItsOwnOrigin(t *testing.T) {
	origins := []*fsm.Origin{
		{User: "ann", Project: "ml", Action: "claim", Request: "req-1", Client: "192.0.2.1", GlobalRequest: "global-1", Token: tree.TokenHash{1}, Roles: "user"},
		nil,
		{User: "root", System: true, Action: "release", Request: "req-2"},
		{User: "ann", Project: "ml", Action: "claim", Request: "req-3", Client: "192.0.2.2", Token: tree.TokenHash{1}, Roles: "user"},
	}
	id := tree.UUID{6: 0x70}
	command, err := fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{
		tree.RemoveUser{Name: "bob"}, tree.RemoveUser{Name: "eva"}, tree.CancelJobs{Jobs: []tree.JobID{1, 2}},
	}}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	e := Entry{Index: 7, Data: fsm.EncodeOrigins(1e6, [][]byte{command, command, command, command}, origins), Results: make([]fsm.Result, len(origins))}
	got, err := e.Records()
	if err != nil || len(got) != len(origins) {
		t.Fatalf("Records() = %+v, %v; want %d records", got, err, len(origins))
	}
	for i, want := range []Record{
		{User: "ann", Project: "ml", Action: "claim", APIRequest: "req-1", Client: "192.0.2.1", GlobalRequest: "global-1"},
		{},
		{User: "root", System: true, Action: "release", APIRequest: "req-2"},
		{User: "ann", Project: "ml", Action: "claim", APIRequest: "req-3", Client: "192.0.2.2"},
	} {
		want.Kind, want.Outcome = Change, Applied
		want.Index, want.Command = 7, i
		want.Time, want.RequestID = time.Unix(1, 0).UTC(), id.String()
		want.Ops = []string{"remove_user", "cancel_jobs"}
		want.Targets = []string{"user:bob", "user:eva", "job:00000001", "job:00000002"}
		if !sameRecord(got[i], want) {
			t.Errorf("command %d: got %+v, want %+v", i, got[i], want)
		}
	}
}
