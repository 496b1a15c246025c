package stage

import (
	"errors"
	"fmt"
	"net/netip"
)

// drop makes a node drop the packets from other nodes that match an nftables expression.
func (p *Processes) drop(node int, format string, args ...any) error {
	p.drops[node] = append(p.drops[node], fmt.Sprintf(format, args...))
	return p.net.rules(p.drops)
}

func (p *Processes) peerAddr(node int) netip.AddrPort { return netip.MustParseAddrPort(p.Peer(node)) }

// Cut implements Fleet.
func (p *Processes) Cut(from, to int) error {
	return p.drop(to, "ip saddr %s", p.peerAddr(from).Addr())
}

// Lose implements Fleet.
func (p *Processes) Lose(node, percent int) error {
	return p.drop(node, "numgen random mod 100 < %d", percent)
}

// LoseLarge implements Fleet.
func (p *Processes) LoseLarge(node, mtu int) error {
	err := p.drop(node, "meta length > %d", mtu)
	for to := range p.nodes {
		err = errors.Join(err, p.drop(to, "ip saddr %s meta length > %d", p.peerAddr(node).Addr(), mtu))
	}
	return err
}

// ClosePeerPort implements Fleet.
func (p *Processes) ClosePeerPort(node int) error {
	return p.drop(node, "tcp dport %d", p.peerAddr(node).Port())
}

// Shape implements Fleet.
func (p *Processes) Shape(w Wire) error {
	if err := w.check(len(p.nodes)); err != nil {
		return err
	}
	return p.net.shape(w)
}

// Traffic implements Fleet.
func (p *Processes) Traffic() Traffic { return p.net.traffic() }

// Join implements Fleet.
func (p *Processes) Join() error {
	clear(p.drops)
	return errors.Join(p.net.rules(p.drops), p.net.shape(Wire{Delay: p.config.Delay}))
}
