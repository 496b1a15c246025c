package agent

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/transport/wire"
)

func TestIsOtherMachine(t *testing.T) {
	t.Parallel()
	c, err := client.New([]string{clienttest.New(t).URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	host := func(name string, ids ...string) []wire.PopulateProvider {
		tree, err := new(hardware.Machine).Providers(hardware.Options{HostName: name})
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range ids {
			tree[0].Resources[hardware.ClassID] = append(tree[0].Resources[hardware.ClassID], wire.Device{Identifier: id})
		}
		return tree
	}
	tree := client.NewTree(c)
	if err := tree.Populate(host("box", "board:1", "net:a", "gpu:1")...); err != nil {
		t.Fatal(err)
	}
	if _, err := tree.Commit(t.Context(), client.CreateMissing()); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		machine []wire.PopulateProvider
		want    bool
	}{
		"a new host":          {host("new", "net:b"), false},
		"another GPU":         {host("box", "net:a", "gpu:2"), false},
		"only its board":      {host("box", "board:1"), false},
		"a board of a series": {host("box", "board:1", "net:b"), true},
		"no identifiers":      {host("box"), true},
	} {
		if got, err := IsOtherMachine(t.Context(), c, test.machine); err != nil || got != test.want {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, test.want)
		}
	}
}

// A machine that is published under two names would offer its GPUs twice.
func TestFindTwin(t *testing.T) {
	l := newLab(t)
	withGPUs := func(name string, ids ...string) *hardware.Machine {
		m := gpuMachine()
		card := m.PCI[0]
		m.HostName, m.PCI = name, nil
		for _, id := range ids {
			card.Address, card.IDs = "0000:0"+id+":00.0", []string{"gpu:GPU-" + id}
			m.PCI = append(m.PCI, card)
		}
		return m
	}
	must(Publish(t.Context(), l.admin, withGPUs("box", "a", "b"), hardware.Options{}))(t)
	for _, test := range []struct {
		machine *hardware.Machine
		want    string
	}{
		{withGPUs("box", "a", "b"), ""},
		{withGPUs("new", "c", "d"), ""},
		{withGPUs("renamed", "c", "b"), "box"},
	} {
		wanted := must(test.machine.Providers(hardware.Options{}))(t)
		twin := must(FindTwin(t.Context(), l.agent(test.machine.HostName), wanted))(t)
		if (twin == nil) != (test.want == "") || (twin != nil && twin.Host != test.want) {
			t.Errorf("%s: got the twin %+v, want the host %q", test.machine.HostName, twin, test.want)
		}
	}
}

func TestFindTwinWithoutGPUs(t *testing.T) {
	l := newLab(t)
	host := func(name string, ids ...string) []wire.PopulateProvider {
		tree := must(new(hardware.Machine).Providers(hardware.Options{HostName: name}))(t)
		tree[0].Resources[hardware.ClassID] = append(tree[0].Resources[hardware.ClassID], withIDs(ids...)[hardware.ClassID]...)
		return tree
	}
	tree := client.NewTree(l.admin)
	noError(t, tree.Populate(host("box", "board:1", "net:a", "net:b")...))
	must(tree.Commit(t.Context(), client.CreateMissing()))(t)
	c := l.agent("new")
	for ids, want := range map[string]bool{
		"net:b":             true,
		"net:c net:a net:b": true,
		"board:1":           true,
		"net:a net:c":       false, // a series of management controllers has one address
		"board:1 net:c":     false,
		"board:2":           false,
	} {
		if twin := must(FindTwin(t.Context(), c, host("new", strings.Fields(ids)...)))(t); (twin != nil) != want {
			t.Errorf("%s: got the twin %+v, want one: %t", ids, twin, want)
		}
	}
}

func TestSameMachine(t *testing.T) {
	for _, test := range []struct {
		a, b string
		want bool
	}{
		{"host:1 net:a net:b", "host:2 net:c net:b", true},
		{"host:1 board:1 net:a", "host:1 board:1 net:b", false},
		{"board:1 net:a", "board:2 net:a", true},
		{"board:1 net:a", "board:2", false},
		{"board:1 net:a", "board:1", true},
		{"board:1 net:a", "host:1", true},
	} {
		a, b := strings.Fields(test.a), strings.Fields(test.b)
		if got, reversed := sameMachine(a, b), sameMachine(b, a); got != test.want || reversed != test.want {
			t.Errorf("%q and %q: got %t, and %t in reverse; want %t", a, b, got, reversed, test.want)
		}
	}
}
