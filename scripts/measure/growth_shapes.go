package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

const (
	uuidTail      = "-0000-4000-8000-000000000000"
	spareConsumer = "ffffffff" + uuidTail
	leafUUID      = "eeeeeeee" + uuidTail
)

func aggregateUUID(i int) string { return fmt.Sprintf("aaaaaaaa-0000-4000-8000-%012x", i) }

// A shape is a cluster's contents at any size. All shapes use the same names, so that every feature runs on each:
//
//   - "top" is a root, and each area has the trait CUSTOM_AREA.
//   - Some suppliers of the class have the trait CUSTOM_FAST. The last supplier has leafUUID.
//   - Half of the class is claimed, by consumers with the names "claim-0" and so on. The last supplier has room.
//   - The root "licence" has the only CUSTOM_LICENCE.
type shape struct {
	name  string
	class string
	// excess is an amount that never fits, if a million would be rejected without a search.
	excess int
	// add adds about n providers, or ids, below or beside "top".
	add func(l *layout, n int)
	// packed claims the first half of the units, as a search would. Otherwise every other unit is claimed.
	packed bool
	// busy adds waiting claims, limits and the records of jobs, in proportion to the size.
	busy bool
}

var shapes = []shape{
	{name: "racks", class: "PGPU", add: addRacks, packed: true},
	{name: "queue", class: "PGPU", add: func(l *layout, n int) { addRacks(l, n/2) }, busy: true},
	// Each host is a root, and twenty of them share a disk.
	{name: "cloud", class: "VCPU", packed: true, add: func(l *layout, n int) {
		for i := range n / 2 {
			host := l.add("area", "", "MEMORY_MB", 4096, "CUSTOM_AREA", "COMPUTE_NODE")
			l.last().Aggregates = []string{aggregateUUID(i / 20)}
			l.add("numa", host, "VCPU", 4)
			if i%20 == 0 {
				l.add("disk", "", "DISK_GB", 1000, "MISC_SHARES_VIA_AGGREGATE")
				l.last().Aggregates = []string{aggregateUUID(i / 20)}
			}
		}
	}},
	// Siblings are of too many kinds to count as twins.
	{name: "pool", class: "CUSTOM_THING", add: func(l *layout, n int) {
		pool := l.add("area", "top", "", 0, "CUSTOM_AREA")
		for i := range n {
			l.add("thing", pool, "CUSTOM_THING", 1, fmt.Sprintf("CUSTOM_KIND_%d", i/10))
			l.last().Aggregates = []string{aggregateUUID(i / 10)}
		}
	}},
	{name: "ids", class: "CUSTOM_VLAN", excess: 1000, add: func(l *layout, n int) {
		l.add("area", "top", "CUSTOM_VLAN", int64(n), "CUSTOM_AREA")
		l.last().Inventories["CUSTOM_VLAN"] = wire.Inventory{Total: int64(n), MaxUnit: 999, IDs: fmt.Sprintf("1-%d", n)}
	}},
	{name: "labs", class: "CUSTOM_BENCH", add: func(l *layout, n int) {
		for range n / 5 {
			lab := l.add("area", "top", "CUSTOM_WATT", 1000, "CUSTOM_AREA")
			for range 4 {
				l.add("bench", lab, "CUSTOM_BENCH", 1)
			}
		}
	}},
	// Each level has one thing, and the next level. limits.md promises 2,000 levels.
	{name: "chain", class: "CUSTOM_THING", add: func(l *layout, n int) {
		level := l.add("area", "top", "", 0, "CUSTOM_AREA")
		for range n / 5 {
			level = l.add("level", level, "", 0)
			l.add("thing", level, "CUSTOM_THING", 1)
		}
	}},
}

// addRacks adds racks of ten hosts with eight GPUs each.
func addRacks(l *layout, n int) {
	var rack string
	for i := range n / 9 {
		if i%10 == 0 {
			rack = l.add("area", "top", "", 0, "CUSTOM_AREA")
		}
		host := l.add("host", rack, "VCPU", 64, "COMPUTE_NODE")
		for range 8 {
			l.add("gpu", host, "PGPU", 1, "CUSTOM_GPU_MODEL_NVIDIA_H100", "CUSTOM_GPU_MEMORY_80GB")
		}
	}
}

// layout is a list of providers, with parents before their children.
type layout struct {
	providers []wire.PopulateProvider
	counts    map[string]int // by kind
}

// add adds a provider, and returns its name: the kind with a number. The class may be empty.
func (l *layout) add(kind, parent, class string, total int64, traits ...string) string {
	p := wire.PopulateProvider{Name: fmt.Sprintf("%s-%d", kind, l.counts[kind]), Parent: parent, Traits: traits}
	if class != "" {
		p.Inventories = map[string]wire.Inventory{class: {Total: total}}
	}
	l.counts[kind]++
	l.providers = append(l.providers, p)
	return p.Name
}

func (l *layout) last() *wire.PopulateProvider { return &l.providers[len(l.providers)-1] }

// build creates the shape, and writes it to farm.yaml. Its waiting claims end with the context.
func (s *site) build(ctx context.Context) error {
	l := &layout{counts: map[string]int{}, providers: []wire.PopulateProvider{
		{Name: "licence", Inventories: map[string]wire.Inventory{"CUSTOM_LICENCE": {Total: 1}}},
		{Name: "top"},
	}}
	s.add(l, s.size)
	s.area = fmt.Sprintf("area-%d", l.counts["area"]-1)
	var leaf *wire.PopulateProvider
	var units []string // the name of each unit's provider
	for i := range l.providers {
		p := &l.providers[i]
		if p.Inventories[s.class].Total == 0 {
			continue
		}
		if leaf == nil || i%3 == 0 {
			p.Traits = append(p.Traits, "CUSTOM_FAST")
		}
		leaf = p
		for range p.Inventories[s.class].Total {
			units = append(units, p.Name)
		}
	}
	leaf.UUID = leafUUID
	var claims []wire.Op
	for i := range len(units) / 2 {
		provider := units[2*i]
		if s.packed {
			provider = units[i]
		}
		claims = append(claims, s.claimOps(i, provider)...)
	}
	if err := errors.Join(s.commit(ctx, createOps(l.providers)), s.commit(ctx, claims)); err != nil {
		return err
	}
	if s.busy {
		if err := errors.Join(s.commit(ctx, historyOps(s.size)), s.addWaiters(ctx, s.size/20)); err != nil {
			return err
		}
	}
	var farm bytes.Buffer
	return errors.Join(s.command(ctx, "farm", &farm), os.WriteFile(filepath.Join(s.dir, "farm.yaml"), farm.Bytes(), 0o600))
}

// commit applies operations in several transactions. It never divides the three operations of one claim.
func (s *site) commit(ctx context.Context, ops []wire.Op) error {
	for part := range slices.Chunk(ops, 3*300) {
		if _, err := s.client.Txn(ctx, wire.Txn{Ops: part}); err != nil {
			return err
		}
	}
	return nil
}

// createOps creates the providers, each after its custom classes and traits.
func createOps(providers []wire.PopulateProvider) (ops []wire.Op) {
	known := map[string]bool{}
	isNew := func(name string) bool {
		was := known[name]
		known[name] = true
		return !was && strings.HasPrefix(name, "CUSTOM_")
	}
	for _, p := range providers {
		for class := range p.Inventories {
			if isNew(class) {
				ops = append(ops, wire.Op{CreateResourceClass: &wire.ResourceClassName{Name: class}})
			}
		}
		for _, trait := range p.Traits {
			if isNew(trait) {
				ops = append(ops, wire.Op{CreateTrait: &wire.TraitName{Name: trait}})
			}
		}
		ops = append(ops, wire.Op{Populate: &wire.Populate{Providers: []wire.PopulateProvider{p}}})
	}
	return ops
}

// owner returns the user and project of the i-th claim or job. Each user has ten, and each project ten users.
func owner(i int) (user, project string) {
	return fmt.Sprintf("user-%d", i/10), fmt.Sprintf("project-%d", i/100)
}

// claimOps claims one unit for a day, and a few seconds more, so that the ends differ.
func (s *site) claimOps(i int, provider string) []wire.Op {
	c := wire.ConsumerClaim{
		UUID:        fmt.Sprintf("%08x", i+1) + uuidTail,
		Allocations: []wire.Allocation{{Provider: provider, Resources: map[string]int64{s.class: 1}}},
	}
	c.User, c.Project = owner(i)
	return []wire.Op{
		{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{c}}},
		{NameConsumer: &wire.NameConsumer{Consumer: c.UUID, Name: fmt.Sprintf("claim-%d", i)}},
		{Hold: &wire.HoldConsumer{Consumer: c.UUID, ForSeconds: int64(86400 + i)}},
	}
}

// historyOps records n jobs in sweeps of ten, of which every other one has ended, and gives their users limits.
func historyOps(n int) (ops []wire.Op) {
	for i := range n {
		job := wire.JobSpec{ID: fmt.Sprintf("%08x", 1<<28+i), Name: fmt.Sprintf("sweep-%d", i/10), Command: "python train.py"}
		job.User, job.Project = owner(i)
		if i%10 == 0 {
			ops = append(ops, wire.Op{SetUserLimit: &wire.SetUserLimit{User: job.User, ResourceClass: "PGPU", Limit: new(int64(100))}})
		}
		if i%2 == 0 {
			ops = append(ops, wire.Op{SubmitJob: &job})
		} else {
			ops = append(ops, wire.Op{EndJob: &wire.EndJob{Job: job, Consumer: job.ID + uuidTail, State: "done", RanMillis: 60_000}})
		}
	}
	return ops
}

// addWaiters queues n claims of different users, each for more GPUs than any host has free.
func (s *site) addWaiters(ctx context.Context, n int) error {
	for i := range n {
		f := wire.FindClaim{Question: wire.Question{GPUs: &wire.GPUs{Count: int64(5 + i%4)}}, ForSeconds: 3600}
		f.User, f.Project = owner(10 * i)
		s.waiters.Go(func() {
			s.client.ClaimInTurn(ctx, f, -1, nil) //nolint:errcheck // a claim that fails is missing from the queue
		})
	}
	return stage.Until(ctx, stage.WaitTimeout, func() error {
		queue, err := s.client.Queue(ctx, client.OwnerFilter{})
		// A new leader holds claims back while its queue is incomplete.
		if got := len(queue.Claims) + int(queue.Omitted); err == nil && (got != n || queue.Incomplete) {
			err = fmt.Errorf("got %d waiting claims, want a complete queue of %d", got, n)
		}
		return err
	})
}
