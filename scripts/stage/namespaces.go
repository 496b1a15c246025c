package stage

import (
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
)

// Ports inside a namespace.
const (
	apiPort  = 8778
	peerPort = 8779
)

// prefix starts the name of every namespace and device. The driver's process ID follows it.
const prefix = "tnf"

// opened counts the fleets of this driver.
var opened atomic.Int32

// uniqueName returns the name prefix for a new fleet's resources.
func uniqueName() string { return fmt.Sprintf("%s%dr%d", prefix, os.Getpid(), opened.Add(1)) }

// namespaces runs each node in a network namespace. The bridge that connects them has its own
// namespace, so the host's packet filter never sees their traffic. One more link connects the bridge to
// the driver.
type namespaces struct {
	tag   string // prefix of every name
	net   string // first three octets of the addresses
	nodes int
	// tables caches each node's nftables rules. Skipping unchanged ones makes large partitions faster
	// to set up.
	tables map[int]string
	// wires is nil until traffic is first shaped.
	wires *wires
}

// namespacesUnsupported returns why namespaces cannot be used here, or "" if they can.
func namespacesUnsupported() string {
	if os.Geteuid() != 0 {
		return "network namespaces need root"
	}
	for _, tool := range []struct{ program, debianPackage string }{{"ip", "iproute2"}, {"nft", "nftables"}, {"nsenter", "util-linux"}} {
		if _, err := exec.LookPath(tool.program); err != nil {
			return fmt.Sprintf("network namespaces need the program %s (Debian's package %s)", tool.program, tool.debianPackage)
		}
	}
	return ""
}

func openNamespaces(nodes int) (*namespaces, error) {
	// The kernel removes namespaces asynchronously, so each fleet uses new names.
	n := &namespaces{tag: uniqueName(), nodes: nodes, tables: map[int]string{}}
	unlock, err := lockNets()
	if err != nil {
		return nil, err
	}
	defer unlock()
	n.net, err = freeNet(n.tag)
	if err != nil {
		return nil, err
	}
	hub := n.tag + "h"
	batch := [][]string{
		{"ip", "netns", "add", hub},
		{"ip", "-n", hub, "link", "add", "name", "joint", "type", "bridge"},
		{"ip", "-n", hub, "link", "set", "joint", "up"},
		{"ip", "link", "add", n.tag, "type", "veth", "peer", "name", "driver", "netns", hub},
		{"ip", "-n", hub, "link", "set", "driver", "master", "joint", "up"},
		{"ip", "address", "add", n.net + ".1/24", "dev", n.tag},
		{"ip", "link", "set", n.tag, "up"},
	}
	for i := range nodes {
		netns := n.netns(i)
		batch = append(batch,
			[]string{"ip", "netns", "add", netns},
			[]string{"ip", "-n", netns, "link", "add", "eth0", "type", "veth", "peer", "name", fmt.Sprintf("n%d", i), "netns", hub},
			[]string{"ip", "-n", hub, "link", "set", fmt.Sprintf("n%d", i), "master", "joint", "up"},
			[]string{"ip", "-n", netns, "address", "add", n.host(i) + "/24", "dev", "eth0"},
			[]string{"ip", "-n", netns, "link", "set", "eth0", "up"},
			[]string{"ip", "-n", netns, "link", "set", "lo", "up"},
		)
	}
	for _, c := range batch {
		if err := run("", c...); err != nil {
			return nil, errors.Join(err, n.close())
		}
	}
	return n, nil
}

// netsLock is held from choosing a subnet until it is assigned, so that concurrent fleets, also of
// other drivers, never choose the same one.
const netsLock = "/run/treenode-faults.lock"

func lockNets() (unlock func(), err error) {
	f, err := os.OpenFile(netsLock, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", netsLock, err), f.Close())
	}
	return func() { _ = f.Close() }, nil // closing the file releases the lock
}

// freeNet chooses a /24 that no interface of the machine has.
func freeNet(tag string) (string, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(tag)) // never fails
	for i := range uint32(1000) {
		pick := h.Sum32() + i
		candidate := fmt.Sprintf("10.%d.%d", 64+pick%128, pick/128%256)
		ip := net.ParseIP(candidate + ".1")
		taken := false
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok && n.Contains(ip) {
				taken = true
			}
		}
		if !taken {
			return candidate, nil
		}
	}
	return "", errors.New("no network of the form 10.x.y.0/24 is free")
}

func (n *namespaces) netns(node int) string { return fmt.Sprintf("%sn%d", n.tag, node) }

func (n *namespaces) host(node int) string { return hostOf(n.net, node) }

// hostOf returns a node's IP address in a subnet.
func hostOf(net string, node int) string { return fmt.Sprintf("%s.%d", net, 11+node) }

func (n *namespaces) can() error { return nil }

func (n *namespaces) addresses(node int) (api, peer string) {
	return fmt.Sprintf("%s:%d", n.host(node), apiPort), fmt.Sprintf("%s:%d", n.host(node), peerPort)
}

func (n *namespaces) wrap(node int, args []string) []string {
	// nsenter execs the command, so signals reach it directly.
	return append([]string{"nsenter", "--net=/run/netns/" + n.netns(node)}, args...)
}

func (n *namespaces) rules(drops map[int][]string) error {
	for to := range n.nodes {
		// Avoid "ip netns exec": it briefly holds every mount on the machine, which would defeat a
		// concurrent remount.
		table := dropTable(n.net, drops[to])
		if n.tables[to] == table {
			continue
		}
		if err := run(table, n.wrap(to, []string{"nft", "-f", "-"})...); err != nil {
			return err
		}
		n.tables[to] = table
	}
	return nil
}

// dropTable returns the nftables rules that drop a node's incoming packets. Only traffic between nodes
// is dropped: the driver and its clients always reach every node.
func dropTable(net string, matches []string) string {
	var rules strings.Builder
	rules.WriteString("table ip faults\ndelete table ip faults\n")
	rules.WriteString("table ip faults {\n chain in {\n  type filter hook input priority 0;\n")
	for _, match := range matches {
		fmt.Fprintf(&rules, "  ip saddr %s.0/24 ip saddr != %s.1 %s drop\n", net, net, match)
	}
	rules.WriteString(" }\n}\n")
	return rules.String()
}

func (n *namespaces) close() error {
	var failed error
	if n.wires != nil {
		failed = n.wires.close() // an open device would keep its namespace alive
	}
	return errors.Join(failed, sweepNamespaces(func(name string) bool {
		return strings.HasPrefix(name, n.tag+"h") || strings.HasPrefix(name, n.tag+"n")
	}))
}

// sweepNamespaces removes the chosen namespaces, with their devices and those devices' peers.
func sweepNamespaces(choose func(string) bool) error {
	entries, err := os.ReadDir("/run/netns")
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var failed error
	for _, e := range entries {
		if choose(e.Name()) {
			failed = errors.Join(failed, run("", "ip", "netns", "delete", e.Name()))
		}
	}
	return failed
}

// run runs a command. The error includes its output.
func run(stdin string, args ...string) error {
	cmd := exec.Command(args[0], args[1:]...) //nolint:gosec // commands of this package
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// NetworkUnsupported returns why nodes cannot be partitioned here, or "" if they can.
func NetworkUnsupported() string { return namespacesUnsupported() }
