package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// The files below testdata/golden hold the bytes of every kind of thing that
// is written to logs and snapshots. They are never edited and never removed:
// nodes in the field have such bytes on disk, and a difference means that they
// could no longer be read, or would be read as something else. No test writes
// to an existing file. A new kind gets its file with
//
//	go test ./fsm/ -run TestGolden -add-golden

var addGolden = flag.Bool("add-golden", false, "write the golden files that are missing; existing ones are never touched")

const goldenDir = "testdata/golden"

// goldenLine is how many bytes stand in one line of a golden file.
const goldenLine = 32

func golden(t *testing.T, name string, have []byte) []byte {
	t.Helper()
	path := filepath.Join(goldenDir, name+".hex")
	if *addGolden {
		var text strings.Builder
		for b := have; len(b) > 0; b = b[min(goldenLine, len(b)):] {
			text.WriteString(hex.EncodeToString(b[:min(goldenLine, len(b))]) + "\n")
		}
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err == nil {
			_, err = f.WriteString(text.String())
			err = errors.Join(err, f.Close())
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v: a new kind needs a golden file, see the top of this test", err)
	}
	want, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(have, want) {
		t.Errorf("%s is encoded as\n%x\nbut the golden bytes are\n%x\nFields of a kind never change; make a new kind.", name, have, want)
	}
	return want
}

// goldenOps has one sample of each kind of operation. Like the files, they
// never change.
func goldenOps() []tree.Op {
	ref := func(n int, name string) tree.Ref { return tree.Ref{UUID: uuid(n), Name: name} }
	inventories := []tree.InventoryOf{
		{Class: "VCPU", Total: 64, Reserved: 2, MinUnit: 1, MaxUnit: 32, StepSize: 4, Ratio: tree.RatioOf(1.5)},
		{Class: "CUSTOM_GOLD", Total: 1<<31 - 1, MinUnit: 3, MaxUnit: 5, StepSize: -1},
	}
	consumers := []tree.ConsumerClaim{
		{Consumer: uuid(20), Project: "project", User: "user", Type: "INSTANCE", Allocations: []tree.AllocationOf{
			{Provider: ref(1, "host"), Class: "VCPU", Amount: 4}, {Provider: tree.ByName("disk"), Class: "DISK_GB", Amount: -300},
		}},
		{Consumer: uuid(21)},
	}
	devices := []tree.Device{{Class: "PCI_DEVICE", Identifier: "0000:01", Metadata: `{"a":1}`}, {Class: "CUSTOM_PMEM"}}
	traits, none := []string{"CUSTOM_FAST", "HW_CPU_X86_AVX"}, []tree.UUID(nil)
	job := tree.JobSpec{
		ID: 0xee000000, Project: "ml", User: "ann", Name: "sweep", Login: "eva", Host: "login-1", Command: "python train.py", Wants: "PGPU=1", Log: "/home/eva/1.log",
		After: "prepare", MaxRunning: 8,
	}
	withFields := job
	withFields.Fields = job.Fields.With(tree.FieldRetryOf, "00000005").With(200, "of a later version")
	return []tree.Op{
		tree.CreateProvider{UUID: uuid(1), Name: "host", Parent: ref(2, "rack")},
		tree.RemoveProvider{Provider: ref(1, "host"), Subtree: true},
		tree.RenameProvider{Provider: ref(1, "host"), NewName: "häuschen"},
		tree.MoveProvider{Provider: ref(1, "host"), Parent: ref(2, "rack")},
		tree.Populate{Providers: []tree.PopulateProvider{
			{UUID: uuid(1), Name: "host", Parent: ref(2, "rack"), Inventories: &inventories, Traits: &traits, Aggregates: &none, Resources: &devices},
			{NewUUID: uuid(3), Name: "new"},
		}},
		tree.SetInventories{Provider: ref(1, "host"), Inventories: inventories},
		tree.PutInventories{Provider: ref(1, "host"), Inventories: inventories, Mode: tree.UpdateOnly},
		tree.RemoveInventories{Provider: ref(1, "host"), Classes: []string{"VCPU", "CUSTOM_GOLD"}},
		tree.ChangeTraits{Mode: tree.Add, Provider: ref(1, "host"), Traits: traits},
		tree.ChangeAggregates{Mode: tree.Remove, Provider: ref(1, "host"), Aggregates: []tree.UUID{uuid(30), uuid(31)}, KeepGeneration: true},
		tree.ChangeResources{Mode: tree.Set, Provider: ref(1, "host"), Devices: devices},
		tree.Claim{Consumers: consumers},
		tree.Release{Consumers: []tree.UUID{uuid(20), uuid(21)}},
		tree.Reshape{
			Inventories: []tree.ReshapeInventories{{Provider: ref(1, "host"), Inventories: inventories}, {Provider: ref(2, "")}},
			Consumers:   consumers,
		},
		tree.CreateResourceClass{Class: "CUSTOM_GOLD"},
		tree.RenameResourceClass{Class: "CUSTOM_GOLD", NewName: "CUSTOM_SILVER"},
		tree.RemoveResourceClass{Class: "CUSTOM_GOLD"},
		tree.CreateTrait{Trait: "CUSTOM_FAST"},
		tree.RemoveTrait{Trait: "CUSTOM_FAST"},
		tree.RaiseGenerations{
			Providers: []tree.Generation{{UUID: uuid(1), Generation: 300}, {UUID: uuid(2), Generation: 1 << 40}},
			Consumers: []tree.Generation{{UUID: uuid(20), Generation: 1}},
		},
		tree.SetName{Of: tree.OfConsumer, UUID: uuid(20), Name: "train-7"},
		tree.AddStandardNames{Classes: []string{"NEW_CLASS"}, Traits: []string{"HW_NEW", "HW_NEWER"}},
		tree.CordonProvider{Provider: ref(1, "host"), Reason: "fan broken", By: "ann", Since: start},
		tree.UncordonProvider{Provider: ref(1, "host")},
		tree.SetHold{Consumer: uuid(20), For: 3_600_000_000, Lease: 30},
		tree.EndHolds{Holds: []tree.EndedHold{{Consumer: uuid(20), Revision: 300}, {Consumer: uuid(21), Revision: 1}}},
		tree.SetLimit{Project: "ml", Class: "PGPU", Amount: 10},
		tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: uuid(1), Every: 60, SilentSince: start}, {Provider: uuid(2)}}},
		tree.SetDetails{Consumer: uuid(20), Login: "eva", Host: "gpu-1", PID: 4242, Command: "python train.py", Started: start},
		tree.SetUserLimit{User: "ann", Class: "PGPU", Amount: 4},
		tree.AddUser{Name: "ann", Project: "ml", Roles: []string{"user", "reader"}, Token: "default", Hash: tree.TokenHash{1, 31: 2}},
		tree.FoundUsers{Users: []tree.AddUser{{Name: "root", Project: "admin", Roles: []string{"admin"}, Token: "default", Hash: tree.TokenHash{3}}}},
		tree.UpdateUser{Name: "ann", Project: "vision", Roles: []string{"member"}},
		tree.SetUserToken{User: "ann", Token: "ci", Hash: tree.TokenHash{4}},
		tree.RemoveUser{Name: "ann", Release: true},
		tree.Resume{Consumer: uuid(20)},
		tree.SetUnclaimed{Host: ref(1, "host"), Uses: []tree.UnclaimedUse{
			{Job: true, Consumer: uuid(20), PID: 4242, User: "eva", Command: "python", Providers: []tree.UUID{uuid(2)}, Since: start},
		}},
		tree.SetHoldTerms{Consumer: uuid(20), Grace: 10, Backfill: true},
		tree.AddUserToken{User: "ann", Token: "ci", Hash: tree.TokenHash{4}},
		tree.SetOperator{User: "ann", Operator: true},
		tree.AdoptClaims{User: "ann", Consumers: []tree.UUID{uuid(20), uuid(21)}},
		tree.SetLastSeen{Claims: []tree.LastSeen{{Consumer: uuid(20), At: start}}},
		tree.HandOver{Consumer: uuid(20), From: 7, To: 1<<52 + 1},
		tree.SubmitJob{Job: job, RetryOf: 5},
		tree.StartJob{Job: job, Consumer: uuid(20), Machine: "gpu-1"},
		tree.EndJob{
			Job: job, Consumer: uuid(20), Machine: "gpu-1", State: tree.JobFailed, ExitCode: 137, Reason: "no memory", Waited: 1, Ran: 3_600_000_000, Ago: 300,
			GPUUse: tree.GPUUse{Measured: true, MeanPercent: 87, PeakMiB: 40960},
		},
		tree.CancelJobs{By: "ann", Jobs: []tree.JobID{job.ID, 1}, Claims: []tree.CanceledClaim{{Consumer: uuid(20), Release: true}, {Consumer: uuid(21)}}},
		tree.SetOuter{Consumer: uuid(20), Outer: uuid(21)},
		tree.MarkUnused{Consumer: uuid(20)},
		tree.GiveIdleNotice{Consumer: uuid(20), Revision: 300},
		tree.WithdrawIdleNotice{Consumer: uuid(20), Restart: true},
		tree.StopIdle{Consumer: uuid(20), Revision: 300, Release: true},
		tree.SubmitJob{Job: withFields, RetryOf: 5},
		tree.StartJob{Job: withFields, Consumer: uuid(20), Machine: "gpu-1"},
		tree.EndJob{Job: withFields, Consumer: uuid(20), Machine: "gpu-1", State: tree.JobDone, Ran: 3_600_000_000},
		tree.DismissJobs{Jobs: []tree.JobID{1, 2}, Unrecorded: []tree.StartJob{{Job: job, Consumer: uuid(20), Machine: "gpu-1"}}},
		tree.InterruptJobs{By: "ann", Jobs: []tree.JobID{1, 2}, Claims: []tree.CanceledClaim{{Consumer: uuid(20)}}},
		tree.OpenPools{},
		tree.ReleaseClean{Consumers: []tree.UUID{uuid(20), uuid(21)}},
		tree.ClosePools{},
	}
}

func goldenResults() map[string]Result {
	return map[string]Result{
		"result": {Index: 300, Revision: 200, Replayed: true, Effect: tree.Effect{
			Created:   []tree.UUID{uuid(1), uuid(2)},
			Providers: []tree.Generation{{UUID: uuid(1), Generation: 3}, {UUID: uuid(2), Generation: 1 << 40}},
			Consumers: []tree.Generation{{UUID: uuid(20), Generation: 1}},
		}},
		"result_ids":     {Index: 300, Revision: 200, Effect: tree.Effect{Consumers: []tree.Generation{{UUID: uuid(20), Generation: 1}}, HasIDs: true}},
		"result_omitted": {Index: 300, Revision: 200, Replayed: true, Omitted: 77, Effect: tree.Effect{Created: []tree.UUID{uuid(1)}}},
		"result_refused": {Index: 301, Revision: 200, Refused: &tree.Error{
			Code: tree.CodeConflict, Message: "message", Op: -1, Field: "field", Provider: "provider", Consumer: "consumer",
			Conflicts: []tree.Conflict{
				{Precondition: 1, Provider: "provider", Want: 1, Have: 2},
				{Precondition: 2, Consumer: "consumer", Want: 3, Missing: true},
				{Precondition: 3, Provider: "provider", Structural: true},
			},
		}},
		"result_user_limit": {Index: 301, Revision: 200, Refused: &tree.Error{
			Code: tree.CodeLimitExceeded, Message: "message", Limit: &tree.BeyondLimit{User: "ann", Class: "PGPU", Limit: 4, Used: 3, More: 2},
		}},
		"result_limit": {Index: 301, Revision: 200, Refused: &tree.Error{
			Code: tree.CodeLimitExceeded, Message: "message", Field: "field", Limit: &tree.BeyondLimit{Project: "ml", Class: "PGPU", Limit: 10, Used: 9, More: 2},
		}},
	}
}

func TestGolden(t *testing.T) {
	names := map[string]bool{}
	checked := func(t *testing.T, name string, have []byte) []byte {
		names[name+".hex"] = true
		return golden(t, name, have)
	}
	ops := goldenOps()
	kinds := opTypes(t)
	if len(ops) != len(kinds) {
		t.Fatalf("%d samples of %d kinds", len(ops), len(kinds))
	}
	var commands [][]byte
	for i, op := range ops {
		if reflect.TypeOf(op) != kinds[i] {
			t.Fatalf("sample %d is a %T, want a %s", i, op, kinds[i])
		}
		name := "op_" + op.Kind()
		if jobFieldsOf(op) != "" {
			name += "_with_fields"
		}
		want := checked(t, name, roundTrip(t, op, (*codec).op))
		var back tree.Op
		if err := decodeAll(want, &back, (*codec).op); err != nil || !reflect.DeepEqual(back, op) {
			t.Errorf("%s is read as %+v, %v", op.Kind(), back, err)
		}
		commands = append(commands, encoded(t, requestID(start, i), tree.Txn{Ops: []tree.Op{op, op}}))
	}
	for name, p := range preconditions() {
		want := checked(t, "precondition_"+name, roundTrip(t, p, (*codec).precondition))
		var back tree.Precondition
		if err := decodeAll(want, &back, (*codec).precondition); err != nil || !reflect.DeepEqual(back, p) {
			t.Errorf("%s is read as %+v, %v", name, back, err)
		}
	}
	withCondition := tree.Txn{Preconditions: []tree.Precondition{preconditions()["state_revision"]}, Ops: ops[:1]}
	commands = append(commands[:2], encoded(t, requestID(start, 99), withCondition))
	large := Command{RequestID: requestID(start, 99), Txn: tree.Txn{Preconditions: withCondition.Preconditions, Ops: ops[11:14]}}
	if back, err := DecodeCommand(checked(t, "command_packed", packed(t, large))); err != nil || !reflect.DeepEqual(back, large) {
		t.Errorf("the packed command is read as %+v, %v", back, err)
	}
	withIDs := Command{RequestID: requestID(start, 98), Txn: goldenTxnWithIDs(t)}
	for name, b := range map[string][]byte{"command_ids": encoded(t, withIDs.RequestID, withIDs.Txn), "command_ids_packed": packed(t, withIDs)} {
		if back, err := DecodeCommand(checked(t, name, b)); err != nil || !reflect.DeepEqual(back, withIDs) {
			t.Errorf("%s is read as %+v, %v", name, back, err)
		}
	}
	withSpaces := Command{RequestID: requestID(start, 97), Txn: goldenTxnWithSpaces(t)}
	for name, b := range map[string][]byte{"command_spaces": encoded(t, withSpaces.RequestID, withSpaces.Txn), "command_spaces_packed": packed(t, withSpaces)} {
		if back, err := DecodeCommand(checked(t, name, b)); err != nil || !reflect.DeepEqual(back, withSpaces) {
			t.Errorf("%s is read as %+v, %v", name, back, err)
		}
	}
	withConditions := Command{RequestID: requestID(start, 96), Txn: goldenTxnWithConditions()}
	for name, b := range map[string][]byte{"command_conditions": encoded(t, withConditions.RequestID, withConditions.Txn), "command_conditions_packed": packed(t, withConditions)} {
		if back, err := DecodeCommand(checked(t, name, b)); err != nil || !reflect.DeepEqual(back, withConditions) {
			t.Errorf("%s is read as %+v, %v", name, back, err)
		}
	}
	withAfterUse := Command{RequestID: requestID(start, 95), Txn: goldenTxnWithAfterUse(t)}
	for name, b := range map[string][]byte{"command_after_use": encoded(t, withAfterUse.RequestID, withAfterUse.Txn), "command_after_use_packed": packed(t, withAfterUse)} {
		if back, err := DecodeCommand(checked(t, name, b)); err != nil || !reflect.DeepEqual(back, withAfterUse) {
			t.Errorf("%s is read as %+v, %v", name, back, err)
		}
	}
	checked(t, "entry_batch", EncodeBatch(start, commands))
	checked(t, "entry_empty", EncodeBatch(start, nil))
	mark := checked(t, "entry_mark", EncodeMark(start))
	if back, err := DecodeEntry(mark); err != nil || !reflect.DeepEqual(back, Entry{Kind: KindMark, At: start}) {
		t.Errorf("the mark is read as %+v, %v", back, err)
	}
	point := Entry{Kind: KindCheckpoint, At: start, Marked: 300, Digest: sha256.Sum256([]byte("state"))}
	checkpoint := checked(t, "entry_checkpoint", EncodeCheckpoint(point.At, point.Marked, point.Digest))
	if back, err := DecodeEntry(checkpoint); err != nil || !reflect.DeepEqual(back, point) {
		t.Errorf("the checkpoint is read as %+v, %v", back, err)
	}
	origins := checked(t, "entry_origins", EncodeOrigins(start, append(commands, commands[0]), goldenOrigins()))
	if back, err := DecodeEntry(origins); err != nil || !reflect.DeepEqual(originsOf(t, back), goldenOrigins()) {
		t.Errorf("the origins are read as %+v, %v", back, err)
	}
	stored := checked(t, "entry_origins_stored", EncodeOrigins(start, append(commands, commands[0]), storedOrigins()))
	if back, err := DecodeEntry(stored); err != nil || !reflect.DeepEqual(originsOf(t, back), storedOrigins()) {
		t.Errorf("the origins of stored users are read as %+v, %v", back, err)
	}
	clients := checked(t, "entry_origins_clients", EncodeOrigins(start, append(commands, commands[0]), clientOrigins()))
	if back, err := DecodeEntry(clients); err != nil || !reflect.DeepEqual(originsOf(t, back), clientOrigins()) {
		t.Errorf("the origins with clients are read as %+v, %v", back, err)
	}
	change := JoinTokenChange{JoinTokenMake, JoinToken{
		ID: "0190b3a4", Hash: sha256.Sum256([]byte("secret")), Node: "n4", By: "ann", Made: start, Expires: start + 9, UsedBy: "n4@0190", Used: start + 3,
	}}
	token := checked(t, "entry_join_token", EncodeJoinToken(start, change))
	if back, err := DecodeEntry(token); err != nil || !reflect.DeepEqual(back, Entry{Kind: KindJoinToken, At: start, JoinToken: change}) {
		t.Errorf("the join token is read as %+v, %v", back, err)
	}
	level := checked(t, "entry_level", EncodeLevel(start, LevelGenerations, [16]byte{}))
	if back, err := DecodeEntry(level); err != nil || !reflect.DeepEqual(back, Entry{Kind: KindLevel, At: start, Level: LevelGenerations}) {
		t.Errorf("the note of a level is read as %+v, %v", back, err)
	}
	giveUp := checked(t, "entry_give_up", EncodeGiveUp(start, "0190b3a4"))
	if back, err := DecodeEntry(giveUp); err != nil || !reflect.DeepEqual(back, Entry{Kind: KindGiveUp, At: start, GiveUpFor: "0190b3a4"}) {
		t.Errorf("the entry that gives up is read as %+v, %v", back, err)
	}
	resume := checked(t, "entry_resume", EncodeResume(start))
	if back, err := DecodeEntry(resume); err != nil || !reflect.DeepEqual(back, Entry{Kind: KindResume, At: start}) {
		t.Errorf("the entry that resumes is read as %+v, %v", back, err)
	}
	shift := tree.Shift{By: -minute, Since: start + minute, Revision: 7}
	setTime := checked(t, "entry_set_time", EncodeSetTime(start, shift))
	if back, err := DecodeEntry(setTime); err != nil || !reflect.DeepEqual(back, Entry{Kind: KindSetTime, At: start, Shift: shift}) {
		t.Errorf("the entry that sets the time is read as %+v, %v", back, err)
	}
	queue := checked(t, "entry_queue", EncodeQueueEmpty(300))
	if back, err := DecodeEntry(queue); err != nil || !reflect.DeepEqual(back, Entry{Kind: KindQueue, EmptyAt: 300}) {
		t.Errorf("the entry of the queue is read as %+v, %v", back, err)
	}
	for name, r := range goldenResults() {
		want := checked(t, name, r.Encode())
		if back, err := DecodeResult(want); err != nil || !reflect.DeepEqual(back, r) {
			t.Errorf("%s is read as %+v, %v", name, back, err)
		}
	}

	for suffix, small := range map[string]*View{"": smallView(t), "_rules": smallViewWithTombstones(t), "_names": smallViewWithNames(t), "_cordons": smallViewWithCordons(t), "_people": smallViewWithPeople(t), "_users": smallViewWithUsers(t), "_jobs": smallViewWithJobs(t), "_gaps": smallViewWithGaps(t), "_resumes": smallViewWithResumes(t), "_holders": smallViewWithHolders(t), "_records": smallViewWithRecords(t), "_fields": smallViewWithFields(t), "_ids": smallViewWithIDs(t), "_spaces": smallViewWithSpaces(t), "_conditions": smallViewWithConditions(t), "_restored": smallViewAfterRestore(t), "_limits": smallViewWithLimits(t), "_pulses": smallViewWithHeartbeats(t)} {
		want := checked(t, "snapshot"+suffix, snapshot(t, small))
		v, err := ReadSnapshot(bytes.NewReader(want), tree.RunInline)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(snapshot(t, v), want) {
			t.Errorf("the golden snapshot%s is written differently after it was read", suffix)
		}
		digest := small.Digest()
		checked(t, "digest"+suffix, digest[:])
	}
	// The standard classes and traits are part of every cluster's first state.
	digest := New(nil).View().Digest()
	checked(t, "digest_first_state", digest[:])

	files, err := os.ReadDir(goldenDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if !names[f.Name()] {
			t.Errorf("%s belongs to no kind: kinds never go", f.Name())
		}
	}
}
