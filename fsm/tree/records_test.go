package tree

import (
	"iter"
	"slices"
	"strings"
	"testing"
)

// records is the content of a state, for tests to modify and rebuild.
type records struct {
	meta      Meta
	classes   []TermRecord
	traits    []TermRecord
	providers []ProviderRecord
	consumers []ConsumerRecord

	goneProviders, goneConsumers []TombstoneRecord
	names                        []NameRecord
	cordons                      []CordonRecord
	holds                        []HoldRecord
	limits                       []LimitRecord
	userLimits                   []UserLimitRecord
	details                      []DetailsRecord
	heartbeats                   []HeartbeatRecord
	users                        []User
	revoked                      []RevokedToken
	expired                      []ExpiredClaim
	unclaimed                    []UnclaimedRecord
	gpuTimes                     []GPUTimeRecord
}

func recordsOf(s *State) *records {
	r := &records{
		meta: s.Meta(), classes: slices.Collect(s.ClassRecords()), traits: slices.Collect(s.TraitRecords()),
		goneProviders: slices.Collect(s.ProviderTombstones()), goneConsumers: slices.Collect(s.ConsumerTombstones()),
		names: slices.Collect(s.NameRecords()), cordons: slices.Collect(s.CordonRecords()),
		holds: slices.Collect(s.HoldRecords()), limits: slices.Collect(s.LimitRecords()),
		userLimits: slices.Collect(s.UserLimitRecords()), details: slices.Collect(s.DetailsRecords()),
		heartbeats: slices.Collect(s.HeartbeatRecords()), users: slices.Collect(s.Users()), revoked: slices.Collect(s.RevokedTokens()),
		expired: slices.Collect(s.ExpiredClaims()), unclaimed: slices.Collect(s.UnclaimedRecords()), gpuTimes: slices.Collect(s.GPUTimeRecords()),
	}
	for p := range s.ProviderRecords() {
		p.Inventories, p.Devices = slices.Clone(p.Inventories), slices.Clone(p.Devices)
		p.Traits, p.Aggregates = slices.Clone(p.Traits), slices.Clone(p.Aggregates)
		r.providers = append(r.providers, p)
	}
	for c := range s.ConsumerRecords() {
		c.Allocations = slices.Clone(c.Allocations)
		r.consumers = append(r.consumers, c)
	}
	return r
}

func (r *records) build() (*State, error) {
	b := NewBuilder(r.meta, RunInline)
	for _, c := range r.classes {
		b.AddClass(c)
	}
	for _, t := range r.traits {
		b.AddTrait(t)
	}
	for _, p := range r.providers {
		b.AddProvider(p)
	}
	for _, c := range r.consumers {
		b.AddConsumer(c)
	}
	for _, g := range r.goneProviders {
		b.AddProviderTombstone(g)
	}
	for _, g := range r.goneConsumers {
		b.AddConsumerTombstone(g)
	}
	for _, n := range r.names {
		b.AddName(n)
	}
	for _, e := range r.expired {
		b.AddExpiredClaim(e)
	}
	for _, u := range r.unclaimed {
		b.AddUnclaimed(u)
	}
	for _, g := range r.gpuTimes {
		b.AddGPUTime(g)
	}
	for _, c := range r.cordons {
		b.AddCordon(c)
	}
	for _, h := range r.holds {
		b.AddHold(h)
	}
	for _, p := range r.heartbeats {
		b.AddHeartbeat(p)
	}
	for _, u := range r.users {
		b.AddUser(u)
	}
	for _, token := range r.revoked {
		b.AddRevokedToken(token)
	}
	for _, l := range r.userLimits {
		b.AddUserLimit(l)
	}
	for _, d := range r.details {
		b.AddDetails(d)
	}
	for _, l := range r.limits {
		b.AddLimit(l)
	}
	return b.Build()
}

func TestRecordsRoundTrip(t *testing.T) {
	for name, s := range map[string]*State{
		"new":    New(),
		"sample": sample(t),
		"without the first numbers": mustApply(t, sample(t), Release{[]UUID{testUUID(guest), testUUID(tunnel)}},
			RemoveProvider{ByName("host"), true}, RemoveResourceClass{"CUSTOM_PORT"}, RemoveTrait{"CUSTOM_RACK"}),
		"with deleted records": mustApply(t, sample(t).WithRules(RulesTombstones), Release{[]UUID{testUUID(guest), testUUID(tunnel)}}, RemoveProvider{ByName("host"), true}),
		"with cordons":         mustApply(t, sample(t), CordonProvider{Provider: ByName("host"), Reason: "fan", By: "ann"}, CordonProvider{Provider: ByName("nic")}),
		"with holds":           mustApply(t, sample(t), claimOp(absent, alloc("numa1", "VCPU", 1)), claimOp(198, alloc("numa1", "VCPU", 1)), lease(absent, 30), holdFor(198, 60)),
		"with heartbeats":      mustApply(t, sample(t), SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, 0), heartbeat(5, 10, now)}}),
		"with people":          mustApply(t, sample(t), SetUserLimit{EveryUser, "VCPU", 1}, SetDetails{Consumer: testUUID(guest), PID: 7}),
		"with users":           mustApply(t, sample(t), addUser("user", "admin", 1), SetUserToken{"user", "default", TokenHash{2}}),
		"with limits":          mustApply(t, sample(t), SetLimit{"project", "VCPU", 1}, SetLimit{"project", "DISK_GB", 100}, SetLimit{"other", "VCPU", 0}),
	} {
		t.Run(name, func(t *testing.T) {
			r := recordsOf(s)
			back, err := r.build()
			if err != nil {
				t.Fatal(err)
			}
			if err := back.Check(); err != nil {
				t.Error(err)
			}
			if got, want := dump(back), dump(s); got != want {
				t.Errorf("back from records:\n%s\nwant:\n%s", got, want)
			}
			// The rebuilt state behaves like the original and shares no memory with the records.
			for _, p := range r.providers {
				clear(p.Inventories)
				clear(p.Traits)
				clear(p.Aggregates)
				clear(p.Devices)
			}
			for _, c := range r.consumers {
				clear(c.Allocations)
			}
			more := []Op{create(50, "more", ""), CreateTrait{"CUSTOM_MORE"}, CreateResourceClass{"CUSTOM_MORE"}}
			if got, want := dump(mustApply(t, back, more...)), dump(mustApply(t, s, more...)); got != want {
				t.Errorf("after one more transaction:\n%s\nwant:\n%s", got, want)
			}
		})
	}
}

func TestBuildRejectsInvalidRecords(t *testing.T) {
	for _, c := range []struct {
		name string
		harm func(*records)
		want string
	}{
		{"a wrong root", func(r *records) { r.providers[3].Root = 5 }, "root"},
		{"a wrong parent", func(r *records) { r.providers[3].Parent = 77 }, "reachable from a root"},
		{"a ring", func(r *records) { r.providers[1].Parent = 4 }, "reachable from a root"},
		{"a number twice", func(r *records) { r.providers[4].Number = 4 }, "duplicate"},
		{"a record twice", func(r *records) { r.providers = append(r.providers, r.providers[2]) }, "duplicate"},
		{"a record twice in a ring", func(r *records) {
			again := r.providers[0]
			again.Parent = 2
			r.providers = append(r.providers, again)
		}, "duplicate"},
		{"number 0", func(r *records) { r.providers[4].Number = 0 }, "invalid number 0"},
		{"a number over the next", func(r *records) { r.providers[4].Number = 6 }, "next unused number is 6"},
		{"a UUID twice", func(r *records) { r.providers[4].UUID = r.providers[0].UUID }, "UUID"},
		{"no UUID", func(r *records) { r.providers[4].UUID = UUID{} }, "no UUID"},
		{"a name twice", func(r *records) { r.providers[4].Name = "host" }, "name"},
		{"a bad name", func(r *records) { r.providers[4].Name = "\x00" }, "name"},
		{"usage that is too high", func(r *records) { r.providers[1].Inventories[0].Used++ }, "consumers hold 3"},
		{"a consumer missing", func(r *records) { r.consumers = r.consumers[1:] }, "records a usage"},
		{"a consumer twice", func(r *records) { r.consumers = append(r.consumers, r.consumers[0]) }, "duplicate"},
		{"providers out of order", func(r *records) { r.providers[3], r.providers[4] = r.providers[4], r.providers[3] }, "out of order"},
		{"consumers out of order", func(r *records) { slices.Reverse(r.consumers) }, "out of order"},
		{"a consumer with nothing", func(r *records) { r.consumers[0].Allocations = nil }, "without any allocations"},
		{"an allocation of nobody", func(r *records) { r.consumers[0].Allocations[0].Provider = 77 }, "records a usage"},
		{"an allocation of an unknown class", func(r *records) {
			r.consumers[0].Allocations = append(r.consumers[0].Allocations, AllocationRecord{2, 5000, 1, "", ""})
		}, "inventory that does not exist"},
		{"an unknown class", func(r *records) { r.providers[1].Inventories[0].Class = 5000 }, "unknown class"},
		{"a class missing", func(r *records) { r.classes = slices.DeleteFunc(r.classes, named("CUSTOM_PORT")) }, "unknown class"},
		{"a class twice", func(r *records) { r.classes = append(r.classes, r.classes[0]) }, "twice"},
		{"a class number twice", func(r *records) { r.classes = append(r.classes, TermRecord{Number: 0, Name: "CUSTOM_X"}) }, "twice"},
		{"a class name twice", func(r *records) { r.classes = append(r.classes, TermRecord{Number: 900, Name: "VCPU"}) }, "twice"},
		{"a trait missing", func(r *records) { r.traits = slices.DeleteFunc(r.traits, named("CUSTOM_RACK")) }, "unknown trait"},
		{"a trait twice", func(r *records) { r.traits = append(r.traits, r.traits[0]) }, "twice"},
		{"a trait over the next", func(r *records) { r.meta.NextTrait = firstCustom + 1 }, "next unused number"},
		{"next class 0", func(r *records) {
			r.meta.NextClass = 0
		}, "next"},
		{"traits out of order", func(r *records) { slices.Reverse(r.providers[0].Traits) }, "out of order"},
		{"a total of 2^32 more", func(r *records) { r.providers[0].Inventories[0].Total += 1 << 32 }, "total"},
		{"a step of 2^32 more", func(r *records) { r.providers[0].Inventories[0].StepSize += 1 << 32 }, "step_size"},
		{"a bad ratio", func(r *records) { r.providers[0].Inventories[0].Ratio = 1 << 63 }, "allocation_ratio"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := recordsOf(sample(t))
			c.harm(r)
			s, err := r.build()
			if err == nil || s != nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("Build: %v, want %q", err, c.want)
			}
		})
	}
}

func named(name string) func(TermRecord) bool {
	return func(r TermRecord) bool { return r.Name == name }
}

func TestRecordIteratorsStopEarly(t *testing.T) {
	s := sample(t)
	for name, n := range map[string]int{
		"classes": countUntilBreak(s.ClassRecords()), "traits": countUntilBreak(s.TraitRecords()),
		"providers": countUntilBreak(s.ProviderRecords()), "consumers": countUntilBreak(s.ConsumerRecords()),
	} {
		equal(t, name, n, 1)
	}
}

// countUntilBreak counts the iterations of a loop that breaks after the first.
func countUntilBreak[T any](all iter.Seq[T]) (n int) {
	for range all {
		n++
		break
	}
	return n
}
