package stage

import (
	"fmt"
	"net/netip"
	"strings"
)

// WiresUnsupported returns why traffic cannot be shaped here, or "" if it can.
func WiresUnsupported() string { return tunUnsupported() }

func (n *namespaces) canShape() error {
	if reason := tunUnsupported(); reason != "" {
		return &UnsupportedError{Wires, reason}
	}
	return nil
}

// shape routes traffic between nodes through the TUN devices, or back to the bridge if w is zero.
// Addresses do not change, so connections survive. Traffic to and from the driver is never shaped.
func (n *namespaces) shape(w Wire) error {
	if n.wires == nil {
		if w.isZero() {
			return nil
		}
		if err := n.openWires(); err != nil {
			return err
		}
	}
	// Set the schedule before adding routes, and clear it after removing them. During the switch,
	// packets then go over the bridge and never meet the wrong schedule.
	if !w.isZero() {
		if err := n.wires.set(w); err != nil {
			return err
		}
	}
	for node := range n.nodes {
		var routes strings.Builder
		fmt.Fprintf(&routes, "route flush dev %s\n", tunName)
		for peer := range n.nodes {
			if peer != node && !w.isZero() && w.affects(node, peer) {
				fmt.Fprintf(&routes, "route replace %s/32 dev %s src %s\n", n.host(peer), tunName, n.host(node))
			}
		}
		if err := run(routes.String(), "ip", "-n", n.netns(node), "-batch", "-"); err != nil {
			return err
		}
	}
	if w.isZero() {
		return n.wires.set(w)
	}
	return nil
}

func (n *namespaces) openWires() error {
	if err := n.canShape(); err != nil {
		return err
	}
	var names []string
	nodeByAddress := map[[4]byte]int{}
	for node := range n.nodes {
		names = append(names, n.netns(node))
		ip, err := netip.ParseAddr(n.host(node))
		if err != nil {
			return err
		}
		nodeByAddress[ip.As4()] = node
	}
	var err error
	n.wires, err = openWires(names, func(ip [4]byte) (int, bool) {
		node, ok := nodeByAddress[ip]
		return node, ok
	})
	return err
}

func (n *namespaces) traffic() Traffic {
	if n.wires == nil {
		return Traffic{}
	}
	return n.wires.traffic()
}
