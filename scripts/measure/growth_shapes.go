package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

const (
	uuidTail      = "-0000-4000-8000-000000000000"
	spareConsumer = "ffffffff" + uuidTail
	vmUUID        = "dddddddd" + uuidTail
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
	// features run only on this shape.
	features []feature
	// special means that only its own features run on it.
	special bool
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
	// The pool also has one seat, for which claims can wait. Every other id is held, so the free ranges are many.
	{name: "ids", class: "CUSTOM_VLAN", excess: 1000, features: poolFeatures, add: func(l *layout, n int) {
		l.add("area", "top", "CUSTOM_SEAT", 1, "CUSTOM_AREA")
		l.last().Inventories["CUSTOM_VLAN"] = wire.Inventory{Total: int64(n), MaxUnit: 999, IDs: fmt.Sprintf("1-%d", n)}
	}},
	{name: "subnets", class: "VCPU", features: subnetFeatures, add: addSubnets},
	{name: "tenants", class: "VCPU", features: tenantFeatures, special: true, add: addTenants},
	{name: "sites", class: "VCPU", features: siteFeatures, special: true, add: addSites},
	{name: "row", class: "CUSTOM_THING", features: rowFeatures, special: true, add: addRow},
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

func numSubnets(size int) int { return size / 5 }

func networkOf(subnet int) string { return fmt.Sprintf("10.%d.%d", subnet/256, subnet%256) }

// addSubnets adds racks of ten hosts, and subnets of different sizes and use that serve them all. The last subnet has
// the name "subnet", and the addresses .1 to .20. The claim "vm" has its address .9, and a CPU of the last host.
func addSubnets(l *layout, n int) {
	l.last().Aggregates = []string{aggregateUUID(0)}
	var host string
	for range max(1, n/15) {
		rack := l.add("area", "top", "", 0, "CUSTOM_AREA")
		for range 10 {
			host = l.add("host", rack, "VCPU", 4, "COMPUTE_NODE")
		}
	}
	addresses := func(amount int) map[string]int64 { return map[string]int64{"IPV4_ADDRESS": int64(amount)} }
	for i := range numSubnets(n) {
		l.add("net", "", "", 0, "MISC_SHARES_VIA_AGGREGATE")
		p, size := l.last(), 10+i%241
		if i == numSubnets(n)-1 {
			p.Name, size = "subnet", 20
		}
		p.Aggregates = []string{aggregateUUID(0)}
		p.Inventories = map[string]wire.Inventory{"IPV4_ADDRESS": {IDs: fmt.Sprintf("%[1]s.1-%[1]s.%d", networkOf(i), size)}}
		l.claim(fmt.Sprintf("%08x", 1<<24+i)+uuidTail, wire.Allocation{Provider: p.Name, Resources: addresses(1 + i%7)})
	}
	l.claim(vmUUID, wire.Allocation{Provider: host, Resources: map[string]int64{"VCPU": 1}},
		wire.Allocation{Provider: "subnet", Resources: addresses(1), IDs: map[string][]string{"IPV4_ADDRESS": {networkOf(numSubnets(n)-1) + ".9"}}})
	l.ops = append(l.ops, wire.Op{NameConsumer: &wire.NameConsumer{Consumer: vmUUID, Name: "vm"}})
}

// layout is a list of providers, with parents before their children.
type layout struct {
	providers []wire.PopulateProvider
	counts    map[string]int // by kind
	ops       []wire.Op      // follow the creation of the providers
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

func (l *layout) claim(consumer string, allocations ...wire.Allocation) {
	l.ops = append(l.ops, wire.Op{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: consumer, Allocations: allocations}}}})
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
		a := wire.Allocation{Provider: provider, Resources: map[string]int64{s.class: 1}}
		if leaf.Inventories[s.class].IDs != "" {
			a.IDs = map[string][]string{s.class: {strconv.Itoa(2*i + 1)}}
		}
		claims = append(claims, claimOps(i, a)...)
	}
	if err := errors.Join(s.commit(ctx, createOps(l.providers)), s.commit(ctx, l.ops), s.commit(ctx, claims)); err != nil {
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

// claimOps makes the i-th claim for a day, and a few seconds more, so that the ends differ.
func claimOps(i int, a wire.Allocation) []wire.Op {
	c := wire.ConsumerClaim{UUID: fmt.Sprintf("%08x", i+1) + uuidTail, Allocations: []wire.Allocation{a}}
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
