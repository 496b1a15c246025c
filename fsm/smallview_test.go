package fsm

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// smallView has records of every kind but no standard vocabulary, so its snapshot is small enough to
// corrupt at every byte. The golden snapshot is made from it, so it must not change.
func smallView(t testing.TB) *View {
	t.Helper()
	b := tree.NewBuilder(tree.Meta{Revision: 700, NextProvider: 4, NextClass: 10002, NextTrait: 10002}, tree.RunInline)
	b.AddClass(tree.TermRecord{Number: 10000, Name: "CUSTOM_GOLD", Created: start, Updated: start + 1})
	b.AddClass(tree.TermRecord{Number: 10001, Name: "CUSTOM_SILVER", Created: start, Updated: start})
	b.AddTrait(tree.TermRecord{Number: 10000, Name: "CUSTOM_FAST", Created: start, Updated: start})
	b.AddTrait(tree.TermRecord{Number: 10001, Name: "CUSTOM_SLOW", Created: start, Updated: start})
	b.AddProvider(tree.ProviderRecord{
		Number: 1, Root: 1, UUID: uuid(1), Name: "host", Generation: 5, Created: start, Updated: start + 2,
		Traits: []uint32{10000, 10001}, Aggregates: []tree.UUID{uuid(50), uuid(51)},
	})
	b.AddProvider(tree.ProviderRecord{
		Number: 3, Parent: 1, Root: 1, UUID: uuid(3), Name: "numa0", Generation: 6, Created: start, Updated: start,
		Inventories: []tree.InventoryRecord{
			{Class: 10000, Total: 100, Reserved: 1, MinUnit: 1, MaxUnit: 100, StepSize: 1, Ratio: tree.One, Used: 9},
			{Class: 10001, Total: 1<<31 - 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One},
		},
		Devices: []tree.DeviceRecord{{Class: 10000, Identifier: "bar", Metadata: "{}"}, {Class: 10001, Identifier: "coin"}},
	})
	b.AddConsumer(tree.ConsumerRecord{
		UUID: uuid(20), Project: "project", User: "user", Type: "INSTANCE", Generation: 2, Created: start, Updated: start,
		Allocations: []tree.AllocationRecord{{Provider: 3, Class: 10000, Amount: 5}},
	})
	b.AddConsumer(tree.ConsumerRecord{
		UUID: uuid(21), Generation: 1, Created: start, Updated: start,
		Allocations: []tree.AllocationRecord{{Provider: 3, Class: 10000, Amount: 4}},
	})
	state, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	v := &View{Index: 900, Tree: state, requests: newRequestTable(), clusterRequests: newRequestTable(), logTime: start}
	v.requests.floor = requestID(start-minute, 0)
	for i, r := range []Result{
		{Effect: tree.Effect{Created: []tree.UUID{uuid(1)}, Providers: []tree.Generation{{UUID: uuid(1), Generation: 300}}}},
		{Refused: &tree.Error{Code: tree.CodeLoop, Message: "message", Op: 1, Field: "field"}},
	} {
		c := &codec{}
		c.outcome(&r.Effect, &r.Refused)
		id := requestID(start, i)
		v.requests.add(storedResult{id: id, fingerprint: fingerprintOf(id[:]), index: uint64(800 + i), revision: uint64(600 + i), outcome: c.buf}, start)
	}
	return v
}

// smallViewWithTombstones is a view with everything that tree.RulesTombstones adds.
func smallViewWithTombstones(t testing.TB) *View {
	t.Helper()
	v := smallView(t)
	meta := v.Tree.Meta()
	meta.Rules = tree.RulesTombstones
	b := tree.NewBuilder(meta, tree.RunInline)
	for c := range v.Tree.ClassRecords() {
		b.AddClass(c)
	}
	for r := range v.Tree.TraitRecords() {
		b.AddTrait(r)
	}
	b.AddProviderTombstone(tree.TombstoneRecord{UUID: uuid(2), Generation: 300})
	b.AddProviderTombstone(tree.TombstoneRecord{Newer: true, UUID: uuid(1), Generation: 4})
	b.AddConsumerTombstone(tree.TombstoneRecord{UUID: uuid(20), Generation: 1})
	b.AddConsumerTombstone(tree.TombstoneRecord{Newer: true, UUID: uuid(22), Generation: 2})
	state, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	v.Tree, v.givenUpFor = state, "0190b3a4"
	v.clusterRequests.floor = clusterID(start-minute, 0)
	var w codec
	r := Result{Effect: tree.Effect{Created: make([]tree.UUID, 100)}}
	v.storeResult(&w, storedResult{id: clusterID(start, 1), index: 850, revision: 650}, &r)
	v.storeResult(&w, storedResult{id: requestID(start, 9), index: 851, revision: 651}, &r)
	return v
}

// smallViewWithNames is smallView with a name of each kind.
func smallViewWithNames(t testing.TB) *View {
	t.Helper()
	v := smallView(t)
	state, _, err := v.Tree.Apply(start, tree.Txn{Ops: []tree.Op{
		tree.SetName{Of: tree.OfAggregate, UUID: uuid(50), Name: "rack"}, tree.SetName{Of: tree.OfConsumer, UUID: uuid(21), Name: "train-7"},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}

// smallViewWithCordons is smallViewWithNames with cordons and holds, under tree.RulesFreshGenerations.
func smallViewWithCordons(t testing.TB) *View {
	t.Helper()
	v := smallViewWithNames(t)
	state, _, err := v.Tree.WithRules(tree.RulesFreshGenerations).Apply(start+1, tree.Txn{Ops: []tree.Op{
		tree.CordonProvider{Provider: tree.ByName("host"), Reason: "fan broken", By: "ann"}, tree.CordonProvider{Provider: tree.ByName("numa0")},
		tree.Claim{Consumers: []tree.ConsumerClaim{claim(30, "numa0", "CUSTOM_GOLD", 4), claim(31, "numa0", "CUSTOM_GOLD", 4)}},
		tree.SetHold{Consumer: uuid(30), Lease: 30}, tree.SetHold{Consumer: uuid(31), For: 3_600_000_000},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}

// smallViewWithLimits is smallViewWithCordons with limits of projects.
func smallViewWithLimits(t testing.TB) *View {
	t.Helper()
	v := smallViewWithCordons(t)
	state, _, err := v.Tree.Apply(start+2, tree.Txn{Ops: []tree.Op{
		tree.SetLimit{Project: "project", Class: "CUSTOM_GOLD", Amount: 10}, tree.SetLimit{Project: "project", Class: "CUSTOM_SILVER"},
		tree.SetLimit{Project: "other", Class: "CUSTOM_GOLD", Amount: 1 << 40},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}

// smallViewWithHeartbeats is smallViewWithLimits with agents, one of which is silent.
func smallViewWithHeartbeats(t testing.TB) *View {
	t.Helper()
	v := smallViewWithLimits(t)
	state, _, err := v.Tree.Apply(start+3, tree.Txn{Ops: []tree.Op{tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{
		{Provider: uuid(1), Every: 60, SilentSince: start}, {Provider: uuid(3), Every: 10},
	}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}

// smallViewWithPeople is smallViewWithHeartbeats with details of a consumer and limits of users.
func smallViewWithPeople(t testing.TB) *View {
	t.Helper()
	v := smallViewWithHeartbeats(t)
	ops := []tree.Op{
		tree.SetUserLimit{User: "user", Class: "CUSTOM_GOLD", Amount: 4}, tree.SetUserLimit{User: tree.EveryUser, Class: "CUSTOM_GOLD", Amount: 2},
		tree.SetUserLimit{User: "ann", Class: tree.DurationClass, Amount: 3600},
	}
	for c := range v.Tree.Consumers(tree.UUID{}) {
		ops = append(ops, tree.SetDetails{Consumer: c.UUID(), Login: "eva", Host: "gpu-1", PID: 4242, Command: "python train.py"})
	}
	state, _, err := v.Tree.WithRules(tree.RulesLeaseWithEnd).Apply(start+4, tree.Txn{Ops: ops}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}

// smallViewWithUsers is smallViewWithPeople with stored users and a revoked token.
func smallViewWithUsers(t testing.TB) *View {
	t.Helper()
	v := smallViewWithPeople(t)
	state, _, err := v.Tree.Apply(start+5, tree.Txn{Ops: []tree.Op{
		tree.AddUser{Name: "user", Project: "project", Roles: []string{"user", "admin"}, Token: "default", Hash: tree.TokenHash{1}},
		tree.AddUser{Name: "agent:host", Roles: []string{"agent"}, Token: "default", Hash: tree.TokenHash{2}},
		tree.SetUserToken{User: "user", Token: "default", Hash: tree.TokenHash{3}},
		tree.SetUserToken{User: "user", Token: "ci", Hash: tree.TokenHash{4}},
	}}, nil)
	if err != nil || state.NumRevokedTokens() != 1 {
		t.Fatalf("no token was revoked: %v", err)
	}
	v.Tree = state
	return v
}

// smallViewWithJobs is smallViewWithUsers with an expired lease, whose job an agent reports, and a
// backfilled claim of a GPU.
func smallViewWithJobs(t testing.TB) *View {
	t.Helper()
	v := smallViewWithUsers(t)
	var host tree.Provider
	var allocation tree.AllocationOf
	for c := range v.Tree.Consumers(tree.UUID{}) {
		a := c.Allocations()[0]
		host, allocation = a.Provider, tree.AllocationOf{Provider: tree.ByUUID(a.Provider.UUID()), Class: a.Class, Amount: a.Amount}
	}
	job, short, gpu := uuid(900), uuid(901), tree.ByUUID(uuid(902))
	state, _, err := v.Tree.WithRules(tree.RulesExpiredClaims).Apply(start+6, tree.Txn{Ops: []tree.Op{
		tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: job, Project: "ml", Allocations: []tree.AllocationOf{allocation}}}},
		tree.SetHold{Consumer: job, Lease: 30}, tree.SetName{Of: tree.OfConsumer, UUID: job, Name: "job"},
		tree.SetDetails{Consumer: job, Login: "eva", PID: 7},
		tree.SetHoldTerms{Consumer: job, Grace: 10},
		tree.AddStandardNames{Classes: tree.StandardResourceClasses()},
		tree.CreateProvider{UUID: gpu.UUID, Name: "spare GPU"},
		tree.SetInventories{Provider: gpu, Inventories: []tree.InventoryOf{{Class: "PGPU", Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}}},
		tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: short, Project: "ml", User: "eva", Allocations: []tree.AllocationOf{{Provider: gpu, Class: "PGPU", Amount: 1}}}}},
		tree.SetHold{Consumer: short, For: 60_000_000}, tree.SetHoldTerms{Consumer: short, Backfill: true},
		tree.EndHolds{Holds: []tree.EndedHold{{Consumer: job, Revision: v.Tree.Revision() + 1}}},
		tree.SetUnclaimed{Host: tree.ByUUID(host.UUID()), Uses: []tree.UnclaimedUse{{Job: true, PID: 7, User: "eva", Providers: []tree.UUID{host.UUID()}}}},
	}}, nil)
	if err != nil || state.NumExpiredClaims() != 1 || state.NumGPUTimes() != 1 {
		t.Fatalf("want one expired lease and one GPU time: %v", err)
	}
	v.Tree = state
	return v
}

// smallViewWithGaps is smallViewWithJobs after a restart, from which a job has returned.
func smallViewWithGaps(t testing.TB) *View {
	t.Helper()
	v := smallViewWithJobs(t)
	v.Tree = v.Tree.WithRules(tree.RulesHolders).AfterGap(start+6, start+9, true)
	state, _, err := v.Tree.Apply(start+9, tree.Txn{Ops: []tree.Op{tree.SetLastSeen{Claims: []tree.LastSeen{{Consumer: uuid(901), At: start + 9}}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}

// smallViewWithResumes is smallViewWithGaps with the marks of its restart.
func smallViewWithResumes(t testing.TB) *View {
	t.Helper()
	v := smallViewWithGaps(t)
	v.resumes = []resume{{at: start + 9, step: -3, since: start + 8, revision: 2, confirmed: true}}
	v.graces = []grace{{from: start + 9, until: start + 12, revision: 2}}
	return v
}

// smallViewWithHolders is smallViewWithJobs after its job was claimed anew at LevelJobs.
func smallViewWithHolders(t testing.TB) *View {
	t.Helper()
	v := smallViewWithJobs(t)
	expired, _ := v.Tree.ExpiredClaim(uuid(900))
	state, _, err := v.Tree.WithRules(tree.RulesHolders).Apply(start+7, tree.Txn{Ops: []tree.Op{
		tree.Claim{Consumers: []tree.ConsumerClaim{expired.ConsumerClaim}}, tree.SetHold{Consumer: expired.Consumer, Lease: 30},
	}}, nil)
	if err != nil || state.NumHolders() != 1 {
		t.Fatalf("want one holder: %v", err)
	}
	v.Tree = state
	return v
}

// smallViewWithFields is smallViewWithRecords with the failed job dismissed, and a retry of it that has an unknown field.
func smallViewWithFields(t testing.TB) *View {
	t.Helper()
	v := smallViewWithRecords(t)
	state, _, err := v.Tree.WithRules(tree.RulesJobFields).Apply(start+9, tree.Txn{Ops: []tree.Op{
		tree.DismissJobs{Jobs: []tree.JobID{2}},
		tree.SubmitJob{Job: tree.JobSpec{ID: 3, Fields: tree.JobFields("").With(200, "of a later version")}, RetryOf: 2},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}

// smallViewWithRecords is smallViewWithHolders with a waiting job, a failed one, and a running one that was canceled.
func smallViewWithRecords(t testing.TB) *View {
	t.Helper()
	v := smallViewWithHolders(t)
	running := tree.JobSpec{
		ID: tree.JobOf(uuid(900)), Project: "ml", User: "ann", Name: "sweep", Login: "eva", Host: "login-1", Command: "python", Wants: "PGPU=1", Log: "/1.log",
	}
	state, _, err := v.Tree.WithRules(tree.RulesStoppingJobs).Apply(start+8, tree.Txn{Ops: []tree.Op{
		tree.SubmitJob{Job: tree.JobSpec{ID: 1, After: "prepare", MaxRunning: 8}},
		tree.EndJob{
			Job: tree.JobSpec{ID: 2}, Consumer: tree.UUID{3: 2}, Machine: "gpu-2", State: tree.JobFailed, ExitCode: 137, Reason: "no memory", Waited: 3, Ran: 2, Ago: 1,
		},
		tree.StartJob{Job: running, Consumer: uuid(900), Machine: "gpu-1"},
		tree.CancelJobs{By: "root", Jobs: []tree.JobID{running.ID}},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state
	return v
}
