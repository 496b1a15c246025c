package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm/tree"
)

// Placement clients do not know about expiry, so their writes remove it.
func TestWritesClearHolds(t *testing.T) {
	node := storetest.New()
	url := serve(t, node, Config{Policy: legacyPolicy(t)})
	provider, _ := tree.ParseUUID(uuid1)
	consumer, _ := tree.ParseUUID(uuid3)
	inventory := []tree.InventoryOf{{Class: "VCPU", Total: 4, MinUnit: 1, MaxUnit: 4, StepSize: 1, Ratio: tree.One}}
	claim := tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: consumer, Project: "p", User: "u", Allocations: []tree.AllocationOf{
		{Provider: tree.ByUUID(provider), Class: "VCPU", Amount: 1},
	}}}}
	propose(t, node, tree.Populate{Providers: []tree.PopulateProvider{{NewUUID: provider, Name: "a", Inventories: &inventory}}})
	for name, request := range map[string]func(host, consumer uint64) (method, path, body string){
		"claim": func(_, consumer uint64) (string, string, string) {
			return "PUT", "/allocations/" + uuid3,
				fmt.Sprintf(`{"allocations":{"`+uuid1+`":{"resources":{"VCPU":2}}},"project_id":"p","user_id":"u","consumer_generation":%d,"consumer_type":"T"}`, consumer)
		},
		"reshape": func(host, consumer uint64) (string, string, string) {
			return "POST", "/reshaper", fmt.Sprintf(`{"inventories":{"`+uuid1+`":{"resource_provider_generation":%d,"inventories":{"VCPU":{"total":8}}}},"allocations":{"`+uuid3+
				`":{"allocations":{"`+uuid1+`":{"resources":{"VCPU":2}}},"project_id":"p","user_id":"u","consumer_generation":%d,"consumer_type":"T"}}}`, host, consumer)
		},
	} {
		propose(t, node, claim, tree.SetHold{Consumer: consumer, Lease: 30})
		host, _ := node.View().Tree.Find(tree.ByUUID(provider))
		held, _ := node.View().Tree.FindConsumer(consumer)
		method, path, text := request(host.Generation(), held.Generation())
		r, body := send(t, method, url+path, "1.39", text)
		wantStatus(t, 204, r, body)
		if _, ends := node.View().Tree.HoldOf(consumer); ends {
			t.Errorf("%s: the claim still ends by itself", name)
		}
		propose(t, node, tree.Release{Consumers: []tree.UUID{consumer}})

		// The same request changes nothing for a claim that has two VCPU already.
		same := tree.Claim{Consumers: []tree.ConsumerClaim{claim.Consumers[0]}}
		same.Consumers[0].Allocations = []tree.AllocationOf{{Provider: tree.ByUUID(provider), Class: "VCPU", Amount: 2}}
		propose(t, node, same, tree.SetHold{Consumer: consumer, Lease: 30})
		host, _ = node.View().Tree.Find(tree.ByUUID(provider))
		held, _ = node.View().Tree.FindConsumer(consumer)
		method, path, text = request(host.Generation(), held.Generation())
		r, body = send(t, method, url+path, "1.39", text)
		wantStatus(t, 204, r, body)
		if hold, _ := node.View().Tree.HoldOf(consumer); hold.Lease != 30 {
			t.Errorf("%s: an unchanged claim lost its lease", name)
		}
		propose(t, node, tree.Release{Consumers: []tree.UUID{consumer}})
	}
}

// Only a leased claim that is written back unchanged goes on ending by itself. No write changes a claim's name or holder,
// or the end of another claim.
func TestOnlyAnUnchangedLeaseOutlastsAWrite(t *testing.T) {
	const (
		leasedUUID, timedUUID = "00000000-0000-4000-8000-000000000004", "00000000-0000-4000-8000-000000000005"
		usual                 = `"` + uuid1 + `":{"resources":{"VCPU":2,"DISK_GB":2}}`
	)
	id := func(text string) tree.UUID { return tree.UUID(uuid.MustParse(text)) }
	node := storetest.New()
	url := serve(t, node, Config{Policy: legacyPolicy(t)})
	var inventories []tree.InventoryOf
	for _, class := range []string{"VCPU", "DISK_GB", "MEMORY_MB"} {
		inventories = append(inventories, tree.InventoryOf{Class: class, Total: 16, MinUnit: 1, MaxUnit: 16, StepSize: 1, Ratio: tree.One})
	}
	propose(t, node, tree.Populate{Providers: []tree.PopulateProvider{
		{NewUUID: id(uuid1), Name: "a", Inventories: &inventories}, {NewUUID: id(uuid2), Name: "b", Inventories: &inventories},
	}})
	claim := func(consumer, name string, hold tree.SetHold) {
		hold.Consumer = id(consumer)
		allocations := []tree.AllocationOf{{Provider: tree.ByName("a"), Class: "VCPU", Amount: 2}, {Provider: tree.ByName("a"), Class: "DISK_GB", Amount: 2}}
		propose(t, node, tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: hold.Consumer, Project: "p", User: "u", Allocations: allocations}}},
			hold, tree.SetName{Of: tree.OfConsumer, UUID: hold.Consumer, Name: name})
	}
	bodyOf := func(consumer, project, allocations string) string {
		c, _ := node.View().Tree.FindConsumer(id(consumer))
		return fmt.Sprintf(`{"allocations":{%s},"project_id":%q,"user_id":"u","consumer_generation":%d,"consumer_type":"T"}`, allocations, project, c.Generation())
	}
	type terms struct {
		name   string
		holder uint64
		until  tree.Time
		lease  uint32
	}
	termsOf := func(consumer string) terms {
		s := node.View().Tree
		hold, _ := s.HoldOf(id(consumer))
		return terms{s.NameOf(tree.OfConsumer, id(consumer)), s.HolderOf(id(consumer)), hold.Until, hold.Lease}
	}
	claim(leasedUUID, "leased", tree.SetHold{Lease: 30})
	claim(timedUUID, "timed", tree.SetHold{For: 3600e6})

	for change, c := range map[string]struct{ project, allocations string }{
		"none":           {"p", usual},
		"other project":  {"q", usual},
		"more CPUs":      {"p", `"` + uuid1 + `":{"resources":{"VCPU":3,"DISK_GB":2}}`},
		"less disk":      {"p", `"` + uuid1 + `":{"resources":{"VCPU":2,"DISK_GB":1}}`},
		"added class":    {"p", `"` + uuid1 + `":{"resources":{"VCPU":2,"DISK_GB":2,"MEMORY_MB":2}}`},
		"removed class":  {"p", `"` + uuid1 + `":{"resources":{"VCPU":2}}`},
		"other class":    {"p", `"` + uuid1 + `":{"resources":{"VCPU":2,"MEMORY_MB":2}}`},
		"other provider": {"p", `"` + uuid2 + `":{"resources":{"VCPU":2,"DISK_GB":2}}`},
		"added provider": {"p", usual + `,"` + uuid2 + `":{"resources":{"VCPU":2}}`},
	} {
		for _, hold := range []tree.SetHold{{Lease: 30}, {For: 3600e6}, {Lease: 30, For: 3600e6}} {
			for _, path := range []string{"/allocations/" + uuid3, "/allocations", "/reshaper"} {
				claim(uuid3, "written", hold)
				written := termsOf(uuid3)
				if change != "none" || hold.Lease == 0 {
					written.until, written.lease = 0, 0
				}
				want := []terms{written, termsOf(leasedUUID), termsOf(timedUUID)}

				method, body := "PUT", bodyOf(uuid3, c.project, c.allocations)
				if path != "/allocations/"+uuid3 {
					method, body = "POST", fmt.Sprintf(`{%q:%s,%q:%s}`, leasedUUID, bodyOf(leasedUUID, "p", usual), uuid3, body)
				}
				if path == "/reshaper" {
					b, _ := node.View().Tree.Find(tree.ByName("b"))
					body = fmt.Sprintf(`{"inventories":{%q:{"resource_provider_generation":%d,"inventories":{"VCPU":{"total":8},"DISK_GB":{"total":8}}}},"allocations":%s}`,
						uuid2, b.Generation(), body)
				}
				r, text := send(t, method, url+path, "1.39", body)
				wantStatus(t, 204, r, text)
				if got := []terms{termsOf(uuid3), termsOf(leasedUUID), termsOf(timedUUID)}; !slices.Equal(got, want) {
					t.Errorf("%s %s with the change %q: got the claims %+v, want %+v", method, path, change, got, want)
				}
				propose(t, node, tree.Release{Consumers: []tree.UUID{id(uuid3)}})
			}
		}
	}
}

func TestWriteOfSeveralClaimsClearsEveryHold(t *testing.T) {
	node := storetest.New()
	url := serve(t, node, Config{Policy: legacyPolicy(t)})
	provider, _ := tree.ParseUUID(uuid1)
	inventory := []tree.InventoryOf{{Class: "VCPU", Total: 8, MinUnit: 1, MaxUnit: 8, StepSize: 1, Ratio: tree.One}}
	propose(t, node, tree.Populate{Providers: []tree.PopulateProvider{{NewUUID: provider, Name: "a", Inventories: &inventory}}})
	consumers := []tree.UUID{{1}, {2}, {3}}
	for _, path := range []string{"/allocations", "/reshaper"} {
		var parts []string
		for _, id := range consumers {
			allocations := []tree.AllocationOf{{Provider: tree.ByName("a"), Class: "VCPU", Amount: 1}}
			propose(t, node, tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: id, Project: "p", User: "u", Allocations: allocations}}},
				tree.SetHold{Consumer: id, Lease: 30})
			c, _ := node.View().Tree.FindConsumer(id)
			parts = append(parts, fmt.Sprintf(`%q:{"allocations":{%q:{"resources":{"VCPU":2}}},"project_id":"p","user_id":"u","consumer_generation":%d,"consumer_type":"T"}`,
				id, uuid1, c.Generation()))
		}
		body := "{" + strings.Join(parts, ",") + "}"
		if path == "/reshaper" {
			p, _ := node.View().Tree.Find(tree.ByName("a"))
			body = fmt.Sprintf(`{"inventories":{%q:{"resource_provider_generation":%d,"inventories":{"VCPU":{"total":8}}}},"allocations":%s}`, uuid1, p.Generation(), body)
		}
		r, text := send(t, "POST", url+path, "1.39", body)
		wantStatus(t, 204, r, text)
		for _, id := range consumers {
			if hold, ends := node.View().Tree.HoldOf(id); ends {
				t.Errorf("%s: claim %s has the end %+v, want none", path, id, hold)
			}
		}
		propose(t, node, tree.Release{Consumers: consumers})
	}
}
