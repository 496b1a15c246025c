package candidates

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func TestNamedIDs(t *testing.T) {
	lines := []string{
		"fra host +1 VCPU=4 CUSTOM_FAST", "lon host +2 VCPU=8", "ams host +3 VCPU=4",
		"net-fra shares +1 IPV4_ADDRESS=@10.0.0.1-10.0.0.9%fra", "net-lon shares +2 IPV4_ADDRESS=@10.0.0.1-10.0.0.20%lon",
		"front shares +3 CUSTOM_FRONT IPV4_ADDRESS=@10.1.0.1-10.1.0.9%front", "back shares +3 CUSTOM_BACK IPV4_ADDRESS=@10.1.0.1-10.1.0.9%back",
		"seats shares +2 CUSTOM_LICENCE=1", "switches",
	}
	ports := ""
	for i := range 70 { // twins, except for the id that is held
		lines = append(lines, fmt.Sprintf("switches/switch%d CUSTOM_PORT=@1-4", i))
		ports += fmt.Sprintf(" switch%d:CUSTOM_PORT=@%d", i, 1+i/69)
	}
	farm := farmOf(t, lines...)
	const ambiguous, held = "invalid at groups[0].ids.IPV4_ADDRESS", "capacity_exceeded at groups[0].ids.IPV4_ADDRESS"
	find := func(text string, traits ...string) *Choice { return newClaim(web, groupOf("", text, traits...)) }
	for _, c := range []struct {
		name, othersHave string
		choice           *Choice
		want             string
	}{
		{"one pool lists it", "", find("VCPU=1 IPV4_ADDRESS=@10.0.0.15"), "lon:VCPU=1 net-lon:IPV4_ADDRESS=@10.0.0.15"},
		{"one pool lists both", "", find("IPV4_ADDRESS=@10.0.0.5+10.0.0.15"), "net-lon:IPV4_ADDRESS=@10.0.0.5+10.0.0.15"},
		{"no pool lists both", "", find("IPV4_ADDRESS=@10.0.0.5+10.1.0.5"), "inventory_not_found at groups[0].ids.IPV4_ADDRESS"},
		{"no pool lists it", "", find("IPV4_ADDRESS=@10.9.0.5"), "inventory_not_found at groups[0].ids.IPV4_ADDRESS"},
		{"two spaces", "", find("VCPU=1 IPV4_ADDRESS=@10.0.0.5"), ambiguous},
		{"a holder does not decide", "net-fra:IPV4_ADDRESS=@10.0.0.5", find("VCPU=1 IPV4_ADDRESS=@10.0.0.5"), ambiguous},
		{"nor does a full host", "fra:VCPU=4", find("VCPU=1 IPV4_ADDRESS=@10.0.0.5"), ambiguous},
		{"a host's trait does", "", find("VCPU=1 IPV4_ADDRESS=@10.0.0.5", "CUSTOM_FAST"), "fra:VCPU=1 net-fra:IPV4_ADDRESS=@10.0.0.5"},
		{"so does its size", "", find("VCPU=5 IPV4_ADDRESS=@10.0.0.5"), "lon:VCPU=5 net-lon:IPV4_ADDRESS=@10.0.0.5"},
		{"and a licence, even if none is free", "seats:CUSTOM_LICENCE=1", find("CUSTOM_LICENCE=1 IPV4_ADDRESS=@10.0.0.5"), "no room"},
		{"it is held in the space that is left", "net-fra:IPV4_ADDRESS=@10.0.0.5", find("VCPU=1 IPV4_ADDRESS=@10.0.0.5", "CUSTOM_FAST"), held},
		{"no space is left", "", find("VCPU=9 IPV4_ADDRESS=@10.0.0.5"), "no room"},
		{"two spaces of one host", "", find("VCPU=1 IPV4_ADDRESS=@10.1.0.5"), ambiguous},
		{"a pool's trait decides", "", newClaim(web, groupOf("", "VCPU=1"), groupOf("eth0", "IPV4_ADDRESS=@10.1.0.5", "CUSTOM_BACK")), "ams:VCPU=1 back:IPV4_ADDRESS=@10.1.0.5"},
		{"what a claim keeps decides", "lon:VCPU=1", amendment(other, Amendment{}, groupOf("", "IPV4_ADDRESS=@10.0.0.5")), "lon:VCPU=1 net-lon:IPV4_ADDRESS=@10.0.0.5"},
		{"numbers without a space come from any pool", ports, find("CUSTOM_PORT=@1"), "switch69:CUSTOM_PORT=@1"},
		{
			"groups that differ only in their ids", "", newClaim(web, groupOf("a", "IPV4_ADDRESS=1"), groupOf("b", "IPV4_ADDRESS=@10.0.0.15")),
			"net-lon:IPV4_ADDRESS=@10.0.0.15+10.0.0.1",
		},
	} {
		s := farm
		if c.othersHave != "" {
			s = withClaim(t, s, other, c.othersHave)
		}
		if got := outcomeOf(s, c.choice); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
	cordoned := mustApply(t, farm, tree.CordonProvider{Provider: tree.ByName("net-fra"), Reason: "retired"})
	if _, _, err := Choose(cordoned, 2, find("VCPU=1 IPV4_ADDRESS=@10.0.0.5")); err == nil || !strings.Contains(err.Error(), "the spaces fra, lon") {
		t.Errorf("with one pool cordoned: got %v, want an error that names both spaces", err)
	}
}

func TestExplanationNamesTheHeldID(t *testing.T) {
	s := withClaim(t, farmOf(t, "host host +1 VCPU=4", "net shares +1 IPV4_ADDRESS=@10.0.0.1-10.0.0.3"), other, "net:IPV4_ADDRESS=@10.0.0.1+10.0.0.2")
	for _, g := range []Group{groupOf("", "VCPU=1 IPV4_ADDRESS=@10.0.0.1"), groupOf("", "VCPU=9 IPV4_ADDRESS=@10.0.0.1+10.0.0.3")} {
		e, err := Explain(s, &newClaim(web, g).Request)
		if err != nil || e.Found > 0 || !slices.ContainsFunc(e.Conditions, func(c Condition) bool { return c.Stage == StageID && c.Trees == 0 }) {
			t.Errorf("%+v: got %+v, %v; want the ids as a condition that no machine passes", g, e, err)
		}
	}
}

// Each tenant has the same addresses in a space of its own. Each pool is a machine too.
func TestNamedIDAmongManySpaces(t *testing.T) {
	const tenants, stepsEach = 400, 20
	lines := []string{"host host +1 VCPU=4"}
	for i := range tenants {
		lines = append(lines, fmt.Sprintf("net%d shares +1 CUSTOM_TENANT_%[1]d IPV4_ADDRESS=@10.0.0.1-10.0.0.9%%tenant%[1]d", i))
	}
	s := farmOf(t, lines...)
	const address, fromOwnPool = "IPV4_ADDRESS=@10.0.0.5", "net300:IPV4_ADDRESS=@10.0.0.5"
	for name, c := range map[string]struct {
		choice *Choice
		want   string
	}{
		"a trait of a named group":   {newClaim(web, groupOf("", "VCPU=1"), groupOf("nic", address, "CUSTOM_TENANT_300")), "host:VCPU=1 " + fromOwnPool},
		"a trait of the whole claim": {newClaim(web, groupOf("", "VCPU=1 "+address, "CUSTOM_TENANT_300")), "host:VCPU=1 " + fromOwnPool},
		"only the address":           {newClaim(web, groupOf("", address, "CUSTOM_TENANT_300")), fromOwnPool},
		"no trait":                   {newClaim(web, groupOf("", "VCPU=1 "+address)), "invalid at groups[0].ids.IPV4_ADDRESS"},
		"no host":                    {newClaim(web, groupOf("", "VCPU=5 "+address)), "no room"},
	} {
		c.choice.Request.MaxSteps = stepsEach * tenants
		if got := outcomeOf(s, c.choice); got != c.want {
			t.Errorf("%s: got %q, want %q within %d steps", name, got, c.want, c.choice.Request.MaxSteps)
		}
		if difference := compareExplanations(s, c.choice.Request); difference != "" {
			t.Errorf("%s, with and without omitted pools: %s", name, difference)
		}
		e, err := newMachineExplainer(s, &c.choice.Request)
		if err != nil {
			t.Fatal(err)
		}
		host, _ := s.Find(tree.ByName("host"))
		if e.examineMachine(host); len(e.view.nodes) > tenants/10 {
			t.Errorf("%s: got %d nodes in the explanation of one host, want at most %d", name, len(e.view.nodes), tenants/10)
		}
	}
}
