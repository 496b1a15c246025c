package main

import (
	"fmt"
	"strings"
)

// lifecycleHistory creates, deletes, recreates and shrinks a few objects, and reads them after every
// change to expose leftover state.
func (g generator) lifecycleHistory(length int) []step {
	g.size = population{providers: 2, consumers: 2, aggregates: 1}
	steps := []step{{method: "PUT", path: "/resource_classes/" + ownClass, version: "1.39"}}
	for n := range g.size.providers {
		steps = append(steps, g.createStep(n), g.inventoriesStep(n))
	}
	for len(steps) < length {
		n, of := g.IntN(g.size.providers), identifier("c", g.IntN(g.size.consumers))
		providerPath := "/resource_providers/" + provider(n)
		readStep := step{method: "GET", path: providerPath, version: "1.39"}
		switch g.IntN(10) {
		case 0: // delete and recreate
			for c := range g.size.consumers {
				steps = append(steps, step{method: "DELETE", path: "/allocations/" + identifier("c", c), version: "1.39"})
			}
			steps = append(steps, step{method: "DELETE", path: providerPath, version: "1.39"})
			if g.rarely() {
				continue
			}
			steps = append(steps, g.createStep(n), readStep)
			if g.often() {
				// A client that believes the provider is new expects generation 0.
				first := g.inventoriesStep(n)
				first.body = generationPlaceholder(provider(n)).ReplaceAllString(first.body, "0")
				steps = append(steps, pick(g, first, g.inventoriesStep(n)))
			}
		case 1, 2:
			steps = append(steps, g.inventoriesStep(n))
		case 3:
			steps = append(steps, step{method: "PUT", path: providerPath + "/traits", version: "1.39"}.with(object{
				"resource_provider_generation": "{gen:" + provider(n) + "}", "traits": sample(g, g.IntN(3), "HW_CPU_X86_VMX", "HW_CPU_X86_SGX"),
			}))
		case 4, 5:
			body := object{of: g.vcpuClaim(of, provider(n))}
			if other := identifier("c", g.IntN(g.size.consumers)); other != of { // move the allocation from another consumer
				body[other] = g.vcpuClaim(other)
			}
			steps = append(steps, step{method: "POST", path: "/allocations", version: "1.39"}.with(body))
		case 6, 7, 8:
			steps = append(steps, g.reshapeOne(n, of))
		case 9:
			steps = append(steps, g.rootStep())
			continue
		}
		steps = append(steps, readStep, step{method: "GET", path: providerPath + "/usages", version: "1.39"}, step{method: "GET", path: "/allocations/" + of, version: "1.39"})
	}
	return steps
}

func (g generator) createStep(n int) step {
	return step{method: "POST", path: "/resource_providers", version: "1.39"}.with(object{"name": fmt.Sprintf("n-{ns}-%d", n), "uuid": provider(n)})
}

// constrainedInventory returns an inventory whose unit constraints often reject claims.
func (g generator) constrainedInventory() object {
	return object{"total": pick(g, 4, 8, 12), "min_unit": pick(g, 1, 1, 2, 4), "max_unit": pick(g, 2, 4, 12), "step_size": pick(g, 1, 1, 2, 3)}
}

func (g generator) inventoriesStep(n int) step {
	return step{method: "PUT", path: "/resource_providers/" + provider(n) + "/inventories", version: "1.39"}.with(object{
		"resource_provider_generation": "{gen:" + provider(n) + "}", "inventories": object{"VCPU": g.constrainedInventory(), ownClass: g.constrainedInventory()},
	})
}

// vcpuClaim returns a consumer's claim of VCPU on the providers.
func (g generator) vcpuClaim(of string, providers ...string) object {
	allocations := object{}
	for _, p := range providers {
		amount := 2 // usually constant, so that usage does not grow
		if strings.HasSuffix(of, "1") {
			amount = 3
		}
		if !g.often() {
			amount = pick(g, 1, 2, 3, 4, 6)
		}
		allocations[p] = object{"resources": object{"VCPU": amount}}
	}
	return object{
		"allocations": allocations, "project_id": "project-{ns}", "user_id": "u1", "consumer_generation": "{cgen:" + of + "}", "consumer_type": "INSTANCE",
	}
}

// reshapeOne returns a reshape that claims from a provider and usually also sets its inventories.
func (g generator) reshapeOne(n int, of string) step {
	p, inventories := provider(n), object{}
	if g.often() {
		inventories[p] = object{"resource_provider_generation": "{gen:" + p + "}", "inventories": object{"VCPU": g.constrainedInventory(), ownClass: g.constrainedInventory()}}
	}
	return step{method: "POST", path: "/reshaper", version: "1.39"}.with(object{"inventories": inventories, "allocations": object{of: g.vcpuClaim(of, p)}})
}

// rootStep requests the version document with the headers of various clients.
func (g generator) rootStep() step {
	s := step{method: "GET", path: "/", version: pick(g, "", "", "1.39"), headers: map[string]string{"X-Auth-Token": pick(g, "", "", "admin")}}
	s.headers["Accept"] = pick(g, "", "*/*", "application/json", "text/html", "text/html, application/json;q=0.5",
		"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8")
	return s
}
