package replica

import (
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

// Members are known by their ids, wherever they are: the configuration has an address for
// each, which only a leader can change.

// places are where members were found that are not where the configuration has them. Each
// holds for as long as the configuration has that address: the next one is newer.
type places struct {
	mu    sync.Mutex
	found map[raft.Server]raft.ServerAddress // by id and configured address
}

func placeKey(id raft.ServerID, configured raft.ServerAddress) raft.Server {
	return raft.Server{ID: id, Address: configured}
}

// of is where a server is that the configuration has at an address.
func (p *places) of(id raft.ServerID, configured raft.ServerAddress) raft.ServerAddress {
	p.mu.Lock()
	defer p.mu.Unlock()
	if addr, ok := p.found[placeKey(id, configured)]; ok {
		return addr
	}
	return configured
}

// set reports whether that is news. Only the newest place of a server is kept.
func (p *places) set(id raft.ServerID, configured, addr raft.ServerAddress) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := placeKey(id, configured)
	if p.found[key] == addr {
		return false
	}
	maps.DeleteFunc(p.found, func(s raft.Server, _ raft.ServerAddress) bool { return s.ID == id })
	if p.found == nil {
		p.found = map[raft.Server]raft.ServerAddress{}
	}
	p.found[key] = addr
	return true
}

// Place is where a server of the configuration is reached.
func (r *Replica) Place(s raft.Server) raft.ServerAddress { return r.places.of(s.ID, s.Address) }

// Found notes where a server is that the configuration has at another address, and reports
// whether that is news.
func (r *Replica) Found(s raft.Server, addr string) bool {
	return r.places.set(s.ID, s.Address, raft.ServerAddress(addr))
}
