package main

import (
	"fmt"

	"github.com/treenode/treenode/transport/wire"
)

// This file has the shapes that are made for a few features.

// addPool adds a pool of addresses that serves one aggregate.
func (l *layout) addPool(aggregate int, addresses wire.Inventory, traits ...string) {
	l.add("net", "", "", 0, append(traits, "MISC_SHARES_VIA_AGGREGATE")...)
	l.last().Aggregates = []string{aggregateUUID(aggregate)}
	l.last().Inventories = map[string]wire.Inventory{"IPV4_ADDRESS": addresses}
}

// addSite adds an area of hosts that are served by one aggregate.
func (l *layout) addSite(aggregate, hosts int, cpus int64) {
	area := l.add("area", "top", "", 0, "CUSTOM_AREA")
	l.last().Aggregates = []string{aggregateUUID(aggregate)}
	for range hosts {
		l.add("host", area, "VCPU", cpus, "COMPUTE_NODE")
	}
}

// addTenants adds hosts, and for each tenant the same addresses in a space of its own.
func addTenants(l *layout, n int) {
	l.addSite(0, n/20, 4)
	for i := range numSubnets(n) {
		l.addPool(0, wire.Inventory{IDs: "10.0.0.2-10.0.0.254", Space: fmt.Sprint("tenant-", i)}, fmt.Sprint("CUSTOM_TENANT_", i))
	}
}

// tenantsNIC is a group that names an address of one tenant.
const tenantsNIC = `{"name":"nic","resources":{"IPV4_ADDRESS":1},"traits":["CUSTOM_TENANT_9"],"ids":{"IPV4_ADDRESS":["10.0.0.50"]}}`

var tenantFeatures = []feature{
	claim("that names an address", `"question":{"groups":[{"resources":{"VCPU":1}},`+tenantsNIC+`]}`),
	requests("page", "why no host with a named address", `POST /v1/explain {"groups":[{"resources":{"VCPU":5}},`+tenantsNIC+`]}`),
}

// addSites adds a site whose addresses run out before its CPUs, and a small one whose addresses don't.
func addSites(l *layout, n int) {
	subnets := numSubnets(n)
	l.addSite(0, subnets, 8)
	for i := range subnets {
		l.addPool(0, wire.Inventory{IDs: fmt.Sprintf("%[1]s.1-%[1]s.2", networkOf(i))})
	}
	l.addSite(1, 1, 8)
	l.addPool(1, wire.Inventory{IDs: networkOf(subnets) + ".0/24"})
}

var siteFeatures = []feature{
	requests("HTTP", "fit, if addresses run out first", `POST /v1/fit {"questions":[{`+hostAndAddress+`}]}`),
}

// addRow adds an area of idle GPU hosts. The shape's claims are outside it.
func addRow(l *layout, n int) {
	l.add("thing", "top", "CUSTOM_THING", 2)
	row := l.add("area", "top", "", 0, "CUSTOM_AREA")
	for range n / 50 {
		host := l.add("host", row, "VCPU", 4, "COMPUTE_NODE")
		for range 8 {
			l.add("gpu", host, "PGPU", 1)
		}
	}
}

var rowFeatures = []feature{
	commands("many claims, and a drain that releases them",
		"claim new --find VCPU=1 --count $MANY", "drain $AREA --release --yes --wait 1s", "uncordon $AREA"),
}
