package fsm

import (
	"fmt"
	"iter"
	"math/rand"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// history is a random log of all kinds of commands over a small set of names, so that many interact and
// many are rejected. The generator consults its own machine, so that many also succeed.
type history struct {
	level int // of the initial KindLevel entry
	r     *rand.Rand
	m     *Machine
	now   tree.Time
	ids   int
	uuids int
	// commands are in the order of the log, each with its entry's time.
	commands []logged
	// missing lists the kinds that have not been accepted yet as a command of their own.
	missing []opKind
}

type logged struct {
	at      tree.Time
	command []byte
	kind    opKind // of its only operation; 0 for a retry or several operations
}

func newHistory(t testing.TB, r *rand.Rand, n, level int) *history {
	h := &history{r: r, m: New(nil), now: start, level: level}
	if _, err := h.m.Apply(1, EncodeLevel(start, level, [16]byte{})); err != nil {
		t.Fatal(err)
	}
	for _, op := range Ops() {
		if kind := kindOf(op); h.canHappen(kind) {
			h.missing = append(h.missing, kind)
		}
	}
	for len(h.commands) < n {
		switch k := r.Intn(100); {
		case k == 0: // an idle period, so results expire
			h.now += tree.Time(r.Intn(40)) * minute
		case k < 40:
			h.now += tree.Time(r.Int63n(int64(second)))
		case k < 42: // a proposer whose clock is behind
			h.now -= tree.Time(r.Int63n(int64(second)))
		}
		l := h.next(t)
		h.commands = append(h.commands, l)
		results, err := h.m.Apply(uint64(len(h.commands)+1), EncodeBatch(l.at, [][]byte{l.command}))
		if err != nil {
			t.Fatal(err)
		}
		if level >= LevelRecords { // the histories of package tree lack records
			if err := h.m.View().Tree.Check(); err != nil {
				t.Fatalf("after command %d: got %v, want a valid state", len(h.commands), err)
			}
		}
		if results[0].Refused == nil {
			h.missing = slices.DeleteFunc(h.missing, func(kind opKind) bool { return kind == l.kind })
		}
	}
	return h
}

func (h *history) next(t testing.TB) logged {
	if len(h.commands) > 0 && h.r.Intn(12) == 0 { // a retry, of a recent command or any
		from := 0
		if h.r.Intn(4) > 0 {
			from = max(0, len(h.commands)-30)
		}
		return logged{at: h.now, command: h.commands[from+h.r.Intn(len(h.commands)-from)].command}
	}
	h.ids++
	made := h.now
	if h.r.Intn(20) == 0 { // a wrong clock
		made += tree.Time(h.r.Intn(80)-70) * minute
	}
	l := logged{at: h.now}
	var x tree.Txn
	op := h.op()
	l.kind = kindOf(op)
	x.Ops = append(x.Ops, op)
	if claim, ok := op.(tree.Claim); ok && h.level >= LevelLab && len(claim.Consumers) > 0 && h.r.Intn(2) == 0 {
		x.Ops = append(x.Ops, tree.SetHold{Consumer: claim.Consumers[0].Consumer, Lease: 30})
		l.kind = 0
	}
	for h.r.Intn(5) == 0 {
		x.Ops = append(x.Ops, h.op())
		l.kind = 0
	}
	for h.r.Intn(6) == 0 {
		x.Preconditions = append(x.Preconditions, h.precondition())
		l.kind = 0
	}
	id := requestID(made, h.ids)
	if h.level >= LevelRules && h.r.Intn(2) == 0 {
		id = clusterID(made, h.ids)
	}
	l.command = encoded(t, id, x)
	return l
}

// canHappen is false for the operations that need a hold, in histories that make none.
func (h *history) canHappen(kind opKind) bool {
	if kind == kindOf(tree.HandOver{}) {
		return h.level >= LevelJobs
	}
	if kind > levels[LevelSpaces].op {
		return h.level >= LevelConditions
	}
	if kind > levels[LevelRecords].op {
		return h.level >= LevelFields
	}
	if kind >= kindOf(tree.SubmitJob{}) {
		return h.level >= LevelRecords
	}
	return h.level >= LevelLab || kind != kindOf(tree.Resume{}) && kind != kindOf(tree.SetHoldTerms{})
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.Intn(len(list))] }

func (h *history) name() string         { return fmt.Sprintf("p%d", h.r.Intn(20)) }
func (h *history) aggregate() tree.UUID { return uuid(50 + h.r.Intn(4)) }
func (h *history) custom() string       { return fmt.Sprintf("CUSTOM_%d", h.r.Intn(4)) }

// spare returns a class that no inventory uses, so that removing a class sometimes succeeds.
func (h *history) spare() string { return fmt.Sprintf("CUSTOM_SPARE_%d", h.r.Intn(2)) }

// provider usually returns an existing provider, by name or UUID.
func (h *history) provider() tree.Ref {
	p, ok := choose(h.r, h.m.View().Tree.Providers(0))
	if !ok || h.r.Intn(8) == 0 {
		return tree.ByName(h.name())
	}
	return pick(h.r, tree.ByName(p.Name()), tree.ByUUID(p.UUID()), tree.ParseRef(p.Name()))
}

// consumer returns an existing consumer half of the time.
func (h *history) consumer() tree.UUID {
	c, ok := choose(h.r, h.m.View().Tree.Consumers(tree.UUID{}))
	if !ok || h.r.Intn(2) == 0 {
		return h.anyConsumer()
	}
	return c.UUID()
}

// anyConsumer returns a UUID from a small set. If the history has records, each pair of UUIDs belongs to one job, and the
// jobs change over time, since each starts only once.
func (h *history) anyConsumer() tree.UUID {
	n := h.r.Intn(20)
	consumer := uuid(100 + n)
	if h.level >= LevelRecords {
		consumer[1], consumer[3] = byte(len(h.commands)/200), byte(n/2) //nolint:gosec // small numbers
	}
	return consumer
}

// jobOp returns an operation on the records of jobs. It usually concerns a leased claim.
func (h *history) jobOp(kind opKind) tree.Op {
	consumer := h.consumer()
	if r, ok := choose(h.r, h.m.View().Tree.HolderRecords()); ok && h.r.Intn(4) > 0 {
		consumer = r.Consumer
	}
	job := tree.JobSpec{ID: tree.JobOf(consumer), Project: pick(h.r, "", "p"), User: pick(h.r, "", "u"), Name: pick(h.r, "", "a", "b")}
	if kind > levels[LevelRecords].op {
		job.Fields = job.Fields.With(pick[tree.JobField](h.r, tree.FieldRetryOf, 9, 200), pick(h.r, "x", (job.ID+100).String()))
		job.Fields = job.Fields.With(tree.FieldMaxParts, "3").With(tree.FieldPart, pick(h.r, "", "1", "2")).With(tree.FieldInterrupted, pick(h.r, "", "1"))
	}
	switch kind {
	case 57:
		return tree.InterruptJobs{By: "root", Jobs: []tree.JobID{job.ID}}
	case 56:
		return tree.DismissJobs{Jobs: []tree.JobID{job.ID + 100}, Unrecorded: []tree.StartJob{{Job: job, Consumer: consumer}}}
	case 44, 53:
		job.ID += pick[tree.JobID](h.r, 0, 0, 100)
		return tree.SubmitJob{Job: job}
	case 45, 54:
		return tree.StartJob{Job: job, Consumer: consumer, Machine: h.name()}
	case 46, 55:
		end := tree.EndJob{Job: job, Consumer: pick(h.r, consumer, tree.UUID{}), State: pick(h.r, tree.JobDone, tree.JobFailed, tree.JobTimeout), Ran: 5, Ago: 2}
		if end.State == tree.JobFailed {
			end.ExitCode = 1
		}
		return end
	case 48:
		return tree.SetOuter{Consumer: consumer, Outer: h.consumer()}
	case 49:
		return tree.MarkUnused{Consumer: consumer}
	case 50, 51, 52:
		return h.idleOp(kind, consumer)
	}
	return tree.CancelJobs{By: "ann", Jobs: []tree.JobID{job.ID + pick[tree.JobID](h.r, 0, 100)}, Claims: some(h, 1, func() tree.CanceledClaim {
		return tree.CanceledClaim{Consumer: h.consumer(), Release: h.r.Intn(2) == 0}
	})}
}

// idleOp returns an operation on a claim's idle notice. If there is no idle limit yet, the operation sets one instead.
func (h *history) idleOp(kind opKind, consumer tree.UUID) tree.Op {
	s := h.m.View().Tree
	if r, ok := choose(h.r, s.IdleNoticeRecords()); ok && kind != 50 {
		consumer = r.Consumer
	}
	hold, _ := s.HoldOf(consumer)
	switch {
	case !s.HasIdleLimits() && h.level >= LevelRecords:
		return tree.SetUserLimit{User: tree.EveryUser, Class: tree.IdleClass, Amount: 900}
	case kind == 50:
		return tree.GiveIdleNotice{Consumer: consumer, Revision: hold.Revision}
	case kind == 51:
		return tree.WithdrawIdleNotice{Consumer: consumer, Restart: h.r.Intn(2) == 0}
	}
	return tree.StopIdle{Consumer: consumer, Revision: hold.Revision, Release: h.r.Intn(4) == 0}
}

// allocation usually refers to an existing inventory.
func (h *history) allocation() tree.AllocationOf {
	a := tree.AllocationOf{Provider: h.provider(), Class: h.class(), Amount: pick[int64](h.r, 0, 1, 1, 2, 2, 2, 3, 4)}
	if p, ok := h.m.View().Tree.Find(a.Provider); ok && h.r.Intn(8) > 0 {
		if i, ok := choose(h.r, slices.Values(p.Inventories())); ok {
			a.Class = i.Class
		}
	}
	if h.level >= LevelConditions && h.r.Intn(2) == 0 {
		a.Conditions = pick(h.r, "trait=CUSTOM_A", "side=source splittable", "below="+uuid(1).String(), "spread=RACK|"+uuid(1).String(), tree.NoConditions)
	}
	return a
}

// choose takes one of a sequence, which may be empty.
func choose[T any](r *rand.Rand, all iter.Seq[T]) (chosen T, ok bool) {
	n := 0
	for v := range all {
		if n++; r.Intn(n) == 0 {
			chosen = v
		}
	}
	return chosen, n > 0
}

func (h *history) class() string {
	return pick(h.r, "VCPU", "VCPU", "VCPU", "VCPU", "VCPU", "MEMORY_MB", "DISK_GB", h.custom())
}

func (h *history) trait() string {
	return pick(h.r, "HW_CPU_X86_AVX", "HW_CPU_X86_SSE", "STORAGE_DISK_SSD", h.custom())
}

// parent returns a provider half of the time, and otherwise none.
func (h *history) parent() tree.Ref {
	if h.r.Intn(2) == 0 {
		return tree.Ref{}
	}
	return h.provider()
}

// fresh returns a UUID that is usually unused.
func (h *history) fresh() tree.UUID {
	if p, ok := choose(h.r, h.m.View().Tree.Providers(0)); ok && h.r.Intn(10) == 0 {
		return p.UUID()
	}
	h.uuids++
	return uuid(10_000 + h.uuids)
}

// some returns up to n results of f.
func some[T any](h *history, n int, f func() T) []T {
	var list []T
	for range h.r.Intn(n + 1) {
		list = append(list, f())
	}
	return list
}

func (h *history) inventories() []tree.InventoryOf {
	var list []tree.InventoryOf
	for _, class := range []string{"VCPU", "MEMORY_MB", "DISK_GB", h.custom()} {
		if class != "VCPU" && h.r.Intn(3) > 0 {
			continue
		}
		list = append(list, tree.InventoryOf{Class: class, Inventory: tree.Inventory{
			Total: int64(4 + h.r.Intn(10)), Reserved: int64(h.r.Intn(4)), MinUnit: 1, MaxUnit: int64(3 + h.r.Intn(8)),
			StepSize: pick[int64](h.r, 1, 1, 1, 2), Ratio: tree.RatioOf(pick(h.r, 1, 1.5, 0.29)),
		}})
	}
	return list
}

func (h *history) device() tree.Device {
	return tree.Device{Class: pick(h.r, "PCI_DEVICE", h.custom()), Identifier: pick(h.r, "a", "b", "c"), Metadata: pick(h.r, "", "{}")}
}

func (h *history) claim() tree.ConsumerClaim {
	c := tree.ConsumerClaim{
		Consumer: h.consumer(), Project: pick(h.r, "", "p", "q"), User: pick(h.r, "", "u"), Type: pick(h.r, "", "INSTANCE"),
		Allocations: some(h, 1, h.allocation),
	}
	if h.r.Intn(10) > 0 {
		c.Allocations = append(c.Allocations, h.allocation())
	}
	return c
}

func (h *history) populated() tree.PopulateProvider {
	p := tree.PopulateProvider{NewUUID: h.fresh(), Name: h.name(), Parent: h.parent()}
	if h.r.Intn(2) == 0 {
		list := h.inventories()
		p.Inventories = &list
	}
	if h.r.Intn(3) == 0 {
		list := some(h, 2, h.trait)
		p.Traits = &list
	}
	if h.r.Intn(3) == 0 {
		list := some(h, 2, h.aggregate)
		p.Aggregates = &list
	}
	if h.r.Intn(3) == 0 {
		list := some(h, 2, h.device)
		p.Resources = &list
	}
	return p
}

func (h *history) generation(of tree.UUID) tree.Generation {
	return tree.Generation{UUID: of, Generation: uint64(h.r.Intn(30))} //nolint:gosec // below 30
}

func (h *history) op() tree.Op {
	mode := tree.ChangeMode(h.r.Intn(3))          //nolint:gosec // below 3
	kind := opKind(1 + h.r.Intn(len(opCodecs)-1)) //nolint:gosec // a short table
	if h.r.Intn(3) == 0 {
		kind = pick[opKind](h.r, 1, 6, 12, 12, 12, 12, 13)
	} else if len(h.missing) > 0 && h.r.Intn(4) == 0 { // some kinds are seldom accepted
		kind = pick(h.r, h.missing...)
	}
	if kind >= kindOf(tree.SubmitJob{}) && !h.canHappen(kind) {
		return h.op()
	}
	switch kind {
	case 44, 45, 46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57:
		return h.jobOp(kind)
	case 1:
		return tree.CreateProvider{UUID: h.fresh(), Name: h.name(), Parent: h.parent()}
	case 2:
		return tree.RemoveProvider{Provider: h.provider(), Subtree: h.r.Intn(4) == 0}
	case 3:
		return tree.RenameProvider{Provider: h.provider(), NewName: h.name()}
	case 4:
		return tree.MoveProvider{Provider: h.provider(), Parent: h.parent()}
	case 5:
		return tree.Populate{Providers: some(h, 3, h.populated)}
	case 6:
		return tree.SetInventories{Provider: h.provider(), Inventories: h.inventories()}
	case 7:
		return tree.PutInventories{Provider: h.provider(), Inventories: h.inventories(), Mode: pick(h.r, tree.Upsert, tree.AddOnly, tree.UpdateOnly)}
	case 8:
		return tree.RemoveInventories{Provider: h.provider(), Classes: []string{h.class()}}
	case 9:
		return tree.ChangeTraits{Mode: mode, Provider: h.provider(), Traits: some(h, 2, h.trait)}
	case 10:
		return tree.ChangeAggregates{Mode: mode, Provider: h.provider(), Aggregates: some(h, 2, h.aggregate), KeepGeneration: h.r.Intn(2) == 0}
	case 11:
		return tree.ChangeResources{Mode: mode, Provider: h.provider(), Devices: some(h, 2, h.device)}
	case 12:
		return tree.Claim{Consumers: some(h, 2, h.claim)} // an empty list is rejected
	case 13:
		return tree.Release{Consumers: some(h, 2, h.consumer)}
	case 58, 60:
		return opCodecs[kind].zero // it has no fields
	case 59:
		return tree.ReleaseClean{Consumers: some(h, 2, h.consumer)}
	case 14:
		return tree.Reshape{
			Inventories: some(h, 2, func() tree.ReshapeInventories {
				return tree.ReshapeInventories{Provider: h.provider(), Inventories: h.inventories()}
			}),
			Consumers: some(h, 1, h.claim),
		}
	case 15:
		return tree.CreateResourceClass{Class: pick(h.r, h.custom(), h.custom(), h.spare(), h.spare(), "lower")}
	case 16:
		return tree.RenameResourceClass{Class: pick(h.r, h.custom(), h.spare()), NewName: pick(h.r, h.custom(), h.spare())}
	case 17:
		return tree.RemoveResourceClass{Class: pick(h.r, h.custom(), h.spare(), h.spare(), h.spare())}
	case 18:
		return tree.CreateTrait{Trait: pick(h.r, h.custom(), h.custom(), "lower")}
	case 19:
		return tree.RemoveTrait{Trait: h.custom()}
	case 20:
		return tree.RaiseGenerations{
			Providers: some(h, 2, func() tree.Generation { return h.generation(h.provider().UUID) }),
			Consumers: some(h, 2, func() tree.Generation { return h.generation(h.consumer()) }),
		}
	case 21:
		if h.r.Intn(2) == 0 {
			return tree.SetName{UUID: h.aggregate(), Name: pick(h.r, "", "a", "b", "c")}
		}
		return tree.SetName{Of: tree.OfConsumer, UUID: h.consumer(), Name: pick(h.r, "", "a", "b", "c")}
	case 22:
		newer := func() string { return pick(h.r, "NEW_A", "NEW_B", "NEW_C", "VCPU", "lower", h.custom()) }
		return tree.AddStandardNames{Classes: some(h, 1, newer), Traits: some(h, 2, newer)}
	case 23:
		return tree.CordonProvider{Provider: h.provider(), Reason: pick(h.r, "", "fan", "power"), By: pick(h.r, "", "ann")}
	case 24:
		if p, ok := choose(h.r, h.m.View().Tree.Cordoned(0)); ok {
			return tree.UncordonProvider{Provider: tree.ByUUID(p.UUID())}
		}
		return tree.UncordonProvider{Provider: h.provider()}
	case 25:
		return tree.SetHold{Consumer: h.consumer(), For: pick(h.r, int64(0), 0, 60_000_000), Lease: pick(h.r, uint32(0), 30)}
	case 26:
		for consumer, hold := range h.m.View().Tree.Holds(tree.UUID{}) {
			return tree.EndHolds{Holds: []tree.EndedHold{{Consumer: consumer, Revision: hold.Revision}}}
		}
		return tree.EndHolds{}
	case 29:
		return tree.SetDetails{Consumer: h.consumer(), Details: tree.Details{Login: pick(h.r, "", "eva"), PID: pick(h.r, uint32(0), 7)}}
	case 31, 32, 33, 34, 35:
		add := tree.AddUser{Name: pick(h.r, "u", "v", "w"), Roles: []string{pick(h.r, "user", "admin")}, Token: "default", Hash: tree.TokenHash{1, byte(h.r.Intn(256))}}
		return []tree.Op{
			add, tree.FoundUsers{Users: []tree.AddUser{add}}, tree.UpdateUser{Name: add.Name, Roles: add.Roles},
			tree.SetUserToken{User: add.Name, Token: add.Token, Hash: add.Hash}, tree.RemoveUser{Name: add.Name, Release: h.r.Intn(2) == 0},
		}[kind-31]
	case 39:
		return tree.AddUserToken{User: pick(h.r, "u", "v", "w"), Token: pick(h.r, "default", "ci"), Hash: tree.TokenHash{2, byte(h.r.Intn(256))}}
	case 40:
		return tree.SetOperator{User: pick(h.r, "u", "v", "w"), Operator: h.r.Intn(2) == 0}
	case 43:
		r, _ := choose(h.r, h.m.View().Tree.HolderRecords())
		return tree.HandOver{Consumer: r.Consumer, From: r.Holder, To: pick[uint64](h.r, 1, 2)}
	case 42:
		return tree.SetLastSeen{Claims: []tree.LastSeen{{Consumer: h.consumer(), At: start}}}
	case 41:
		return tree.AdoptClaims{User: pick(h.r, "u", "v"), Consumers: some(h, 2, h.consumer)}
	case 30:
		return tree.SetUserLimit{User: pick(h.r, "u", tree.EveryUser), Class: pick(h.r, h.class(), tree.DurationClass), Amount: int64(h.r.Intn(100) - 1)}
	case 27:
		return tree.SetLimit{Project: pick(h.r, "p", "q"), Class: h.class(), Amount: int64(h.r.Intn(12) - 1)}
	case 28:
		return tree.SetHeartbeats{Heartbeats: some(h, 2, func() tree.HeartbeatOf {
			return tree.HeartbeatOf{Provider: h.provider().UUID, Heartbeat: tree.Heartbeat{Every: pick(h.r, uint32(0), 60), SilentSince: pick(h.r, start, 0)}}
		})}
	case 36:
		if r, ok := choose(h.r, h.m.View().Tree.ExpiredClaims()); ok {
			return tree.Resume{Consumer: r.Consumer}
		}
		// Let a lease expire, which chance alone seldom does.
		for consumer, hold := range h.m.View().Tree.Holds(tree.UUID{}) {
			if hold.Lease != 0 {
				return tree.EndHolds{Holds: []tree.EndedHold{{Consumer: consumer, Revision: hold.Revision}}}
			}
		}
		return tree.Resume{Consumer: h.consumer()}
	case 38:
		terms := tree.SetHoldTerms{Consumer: h.consumer(), HoldTerms: tree.HoldTerms{Grace: pick(h.r, uint32(0), 10), Backfill: h.r.Intn(2) == 0}}
		if r, ok := choose(h.r, h.m.View().Tree.HoldRecords()); ok {
			terms.Consumer = r.Consumer
		}
		return terms
	case 37:
		return tree.SetUnclaimed{Host: h.provider(), Uses: some(h, 2, func() tree.UnclaimedUse {
			return tree.UnclaimedUse{Job: true, Consumer: h.consumer(), Providers: []tree.UUID{h.provider().UUID}}
		})}
	default:
		panic("a kind that histories do not know")
	}
}

func (h *history) precondition() tree.Precondition {
	return tree.Precondition{
		Kind:     tree.PreconditionKind(1 + h.r.Intn(8)),                                               //nolint:gosec // at most 8
		Provider: h.provider(), Consumer: h.consumer(), Value: uint64(h.r.Intn(5)), Parent: h.parent(), //nolint:gosec // below 5
		Project: pick(h.r, "", "p", "q"),
	}
}
