package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// addAddressPlan adds a site with two subnets, and holders whose UUIDs and times are not in the order of their ids.
func (l lab) addAddressPlan() {
	l.t.Helper()
	l.send("POST", "txn", object{"ops": []object{{"create_resource_class": object{"name": "CUSTOM_IPV6_ADDRESS"}}}})
	l.populate(
		provider("site", "", "", 0),
		object{"name": "net-4", "parent": "site", "inventories": object{"IPV4_ADDRESS": object{"ids": "10.1.0.0/24", "space": "fra"}}},
		object{"name": "net-6", "parent": "site", "inventories": object{"CUSTOM_IPV6_ADDRESS": object{"ids": "2001:db8::/64"}}},
		object{"name": "host-1", "parent": "site", "inventories": object{"VCPU": object{"total": 8}}},
	)
	for i, ids := range [][2]string{{"10.1.0.100", "2001:db8::1:0"}, {"10.1.0.9", "2001:db8::a"}, {"10.1.0.20", "2001:db8::10"}} {
		l.send("POST", "txn", object{"ops": []object{
			{"claim": object{"consumers": []object{{"uuid": uuidOf(2, 0, i), "project": "lab", "user": "ann", "allocations": []object{
				{"provider": "net-4", "resources": object{"IPV4_ADDRESS": 1}, "ids": object{"IPV4_ADDRESS": ids[:1]}},
				{"provider": "net-6", "resources": object{"CUSTOM_IPV6_ADDRESS": 1}, "ids": object{"CUSTOM_IPV6_ADDRESS": ids[1:]}},
			}}}}},
			{"name_consumer": object{"consumer": uuidOf(2, 0, i), "name": fmt.Sprint("vm-", i)}},
		}})
	}
}

// holders is the script that lists the holders in the panel of a provider.
const holders = `[...document.querySelectorAll('aside section td:first-child')].map((c) => c.innerText).join(' ')`

func TestAddressPlan(t *testing.T) {
	l := newLab(t)
	l.addAddressPlan()

	b := l.visit(l.user, "#/trees?at=net-6")
	b.becomes(holders, "vm-1 vm-2 vm-0")
	b.choose("net-4")
	b.sees("Ids of IPV4_ADDRESS in the space fra")
	b.becomes(holders, "vm-1 vm-2 vm-0")

	b.do(chromedp.KeyEvent("10.1.0.20"))
	b.sees("10.1.0.20 of net-4 is held by vm-2")
	b.becomes(outline, "site -net-4")
	b.sees("held by vm-1, vm-2, vm-0")
	b.screenshot("address-filter")
	b.do(chromedp.KeyEvent("1"))
	b.sees("10.1.0.201 of net-4 is free")
	b.do(chromedp.KeyEvent("1"))
	b.sees(`No provider's name or ids match "10.1.0.2011"`)

	b.do(chromedp.SendKeys(chromedp.CSS(`#go-name`), "2001:DB8::A"))
	b.sees("lists 2001:DB8::A", "holds 2001:DB8::A of net-6")
	b.screenshot("address-search")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.becomes(panelTitle, "net-6")
	b.sees("of net-6 is held by vm-1")

	b.run(`location.hash = '#/status'`)
	b.becomes(`[...document.querySelectorAll('main :is(h1, h2, p, nav)')].filter((e) => e.offsetParent).map((e) => e.innerText.trim()).join(', ')`,
		"Status, Waiting nobody, Shared pools")
	b.becomes(`[...document.querySelectorAll('.pool li a')].map((a) => a.innerText).join(' ')`, "vm-1 vm-2 vm-0 vm-1 vm-2 vm-0")
	b.screenshot("address-status")
}

func TestDualStackHoldersAreInTheOrderOfIPv4(t *testing.T) {
	l := newLab(t)
	l.send("POST", "txn", object{"ops": []object{{"create_resource_class": object{"name": "CUSTOM_V6"}}}})
	l.populate(object{"name": "net", "inventories": object{"IPV4_ADDRESS": object{"ids": "10.1.0.0/24"}, "CUSTOM_V6": object{"ids": "2001:db8::/64"}}})
	l.prints("claim new --name only-6 net:CUSTOM_V6=1")
	l.prints("claim new --name both net:CUSTOM_V6=1,IPV4_ADDRESS=@10.1.0.100")
	l.prints("claim new --name only-4 net:IPV4_ADDRESS=@10.1.0.9")
	l.visit(l.user, "#/trees?at=net").becomes(holders, "only-4 both only-6")
}

func TestTotalsShowFullestClasses(t *testing.T) {
	l := newLab(t)
	inventories := object{}
	for _, class := range []string{"VCPU", "PCPU", "VGPU", "MEMORY_MB", "DISK_GB", "FPGA", "SRIOV_NET_VF"} {
		inventories[class] = object{"total": 8}
	}
	l.populate(object{"name": "host-1", "inventories": inventories})
	l.prints("claim new host-1:SRIOV_NET_VF=7")
	b := l.visit(l.user, "#/trees")
	b.becomes(`[...document.querySelectorAll('.totals small')].map((s) => s.title).join(' ')`, "VGPU VCPU PCPU MEMORY_MB DISK_GB SRIOV_NET_VF")
}
