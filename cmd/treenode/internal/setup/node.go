package setup

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

const defaultPort = 8778

var (
	namePattern = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)
	// The last label starts with a letter, so that a mistyped IP address is not a host name.
	hostNamePattern = lazyregexp.New(`^([A-Za-z0-9][A-Za-z0-9-]{0,62}\.){0,16}[A-Za-z][A-Za-z0-9-]{0,62}$`)
)

// Node is the name and address of a node.
type Node struct {
	Name string `json:"name"`
	Host string `json:"host"`
	// Port is the API's. The peer port is the next one.
	Port int `json:"port"`
}

// API returns the host:port of the node's API.
func (n Node) API() string { return net.JoinHostPort(n.Host, strconv.Itoa(n.Port)) }

// Peer returns the host:port for other nodes.
func (n Node) Peer() string { return net.JoinHostPort(n.Host, strconv.Itoa(n.Port+1)) }

// listenHost returns the host to bind. For a host name, that is every address, because many
// systems resolve their own name to a loopback address.
func (n Node) listenHost() string {
	if n.Host == "localhost" {
		return "127.0.0.1"
	}
	if net.ParseIP(n.Host) == nil {
		return "0.0.0.0"
	}
	return n.Host
}

func (n Node) isLoopback() bool { return net.ParseIP(n.listenHost()).IsLoopback() }

// CheckName returns an error unless name can name a machine.
func CheckName(name string) error {
	if !namePattern.MatchString(name) {
		return fmt.Errorf("%q is not a valid machine name: use 1 to 64 letters, digits, dots, dashes and underscores", name)
	}
	return nil
}

// ParseNode returns the node at an address of the form HOST or HOST:PORT.
func ParseNode(name, address string) (Node, error) {
	n := Node{Name: name, Host: strings.Trim(address, "[]"), Port: defaultPort}
	if host, port, err := net.SplitHostPort(address); err == nil {
		n.Host = host
		n.Port, err = strconv.Atoi(port)
		if err != nil {
			return n, fmt.Errorf("%q is not HOST or HOST:PORT", address)
		}
	}
	if ip, err := netip.ParseAddr(n.Host); err == nil {
		n.Host = ip.Unmap().String()
	}
	return n, n.check()
}

func (n Node) check() error {
	ip, err := netip.ParseAddr(n.Host)
	switch {
	case err != nil && !hostNamePattern.MatchString(n.Host):
		return fmt.Errorf("%q is neither an IP address nor a host name", n.Host)
	case err == nil && (ip.Zone() != "" || ip.IsUnspecified() || ip.IsMulticast()):
		return fmt.Errorf("other machines can't connect to %s: give the machine's own address", n.Host)
	case n.Port < 1024 || n.Port > 65534:
		return fmt.Errorf("port %d is out of range: it must be from 1024 to 65534", n.Port)
	}
	return CheckName(n.Name)
}

// checkNodes returns an error if the nodes can't be members of one cluster.
func checkNodes(nodes []Node) error {
	if len(nodes) == 0 {
		return errors.New("a cluster needs at least one node")
	}
	for i, n := range nodes {
		if err := n.check(); err != nil {
			return err
		}
		for _, other := range nodes[:i] {
			switch {
			case other.Name == n.Name:
				return fmt.Errorf("two nodes are named %s", n.Name)
			case other.API() == n.API() || other.API() == n.Peer() || other.Peer() == n.API():
				return fmt.Errorf("%s and %s would use the same port on %s: each node needs its API port and the next higher port", other.Name, n.Name, n.Host)
			case other.isLoopback() != n.isLoopback():
				return fmt.Errorf("%s at %s and %s at %s can't reach each other: one of the two has a loopback address", other.Name, other.Host, n.Name, n.Host)
			}
		}
	}
	return nil
}

// Endpoints returns the API addresses of nodes.
func Endpoints(nodes []Node) []string {
	all := make([]string, len(nodes))
	for i, n := range nodes {
		all[i] = n.API()
	}
	return all
}

func findNode(nodes []Node, name string) (Node, bool) {
	i := slices.IndexFunc(nodes, func(n Node) bool { return n.Name == name })
	if i < 0 {
		return Node{}, false
	}
	return nodes[i], true
}

// LocalNode returns this machine as a node. An empty address means that of the interface
// with the default route, or else the first that is not loopback.
func LocalNode(address string) (Node, error) {
	name, err := os.Hostname()
	if err != nil {
		return Node{}, err
	}
	name, _, _ = strings.Cut(name, ".")
	if address != "" {
		return ParseNode(name, address)
	}
	addresses := append(localAddresses(defaultRouteInterface()), localAddresses("")...)
	return ParseNode(name, append(addresses, "127.0.0.1")[0])
}

// defaultRouteInterface returns the name of the IPv4 default route's interface, or "".
func defaultRouteInterface() string {
	routes, _ := os.ReadFile("/proc/net/route")
	for line := range strings.Lines(string(routes)) {
		if f := strings.Fields(line); len(f) > 7 && f[1] == "00000000" && f[7] == "00000000" {
			return f[0]
		}
	}
	return ""
}

// localAddresses returns the addresses at which other machines may reach the named
// interface, or any interface if name is empty.
func localAddresses(name string) (all []string) {
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		wanted := name == "" || i.Name == name
		if i.Flags&net.FlagUp == 0 || !wanted {
			continue
		}
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if ip, ok := a.(*net.IPNet); ok && ip.IP.IsGlobalUnicast() {
				all = append(all, ip.IP.String())
			}
		}
	}
	return all
}
