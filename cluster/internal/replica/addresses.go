package replica

import (
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// addressOverrides records members that were found at an address other than the
// configured one, which only a leader can change. An override applies only as long
// as the configured address stays the same, because a changed configuration is more
// recent.
type addressOverrides struct {
	mu     sync.Mutex
	actual map[raft.Server]raft.ServerAddress // by ID and configured address
}

func overrideKey(id raft.ServerID, configured raft.ServerAddress) raft.Server {
	return raft.Server{ID: id, Address: configured}
}

// resolve returns the actual address of a server, given its configured one.
func (p *addressOverrides) resolve(id raft.ServerID, configured raft.ServerAddress) raft.ServerAddress {
	p.mu.Lock()
	defer p.mu.Unlock()
	if addr, ok := p.actual[overrideKey(id, configured)]; ok {
		return addr
	}
	return configured
}

// set records a server's actual address, replacing any earlier override of that server or
// with that address. It reports whether the address is new and differs from the configured one.
func (p *addressOverrides) set(id raft.ServerID, configured, addr raft.ServerAddress) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := overrideKey(id, configured)
	if p.actual[key] == addr {
		return false
	}
	maps.DeleteFunc(p.actual, func(s raft.Server, at raft.ServerAddress) bool { return s.ID == id || at == addr })
	if p.actual == nil {
		p.actual = map[raft.Server]raft.ServerAddress{}
	}
	p.actual[key] = addr
	return addr != configured
}

// dropOutdated deletes the overrides of servers whose configured address has changed. They would
// otherwise apply again if a server returned to its earlier address.
func (p *addressOverrides) dropOutdated(configured []raft.Server) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.actual, func(key raft.Server, _ raft.ServerAddress) bool {
		return slices.ContainsFunc(configured, func(s raft.Server) bool { return s.ID == key.ID && s.Address != key.Address })
	})
}

// AddressOf returns the actual address of a server in the configuration.
func (r *Replica) AddressOf(s raft.Server) raft.ServerAddress {
	return r.addresses.resolve(s.ID, s.Address)
}

// RecordAddress records that s was found at addr, and reports whether that is a new address
// other than its configured one.
func (r *Replica) RecordAddress(s raft.Server, addr string) bool {
	return r.addresses.set(s.ID, s.Address, raft.ServerAddress(addr))
}
