package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// Peers is the content of peers.json: the members' addresses as of the last
// configuration change. A node whose other files are corrupt uses it to find its
// cluster. It is advisory; no decision depends on it.
type Peers struct {
	Format    int    `json:"format"`
	ClusterID string `json:"cluster_id"`
	// RaftID is the server that wrote the file.
	RaftID  string `json:"raft_id"`
	Members []Peer `json:"members"`
	Sum     string `json:"sum"`
}

// Peer is one server of a cluster.
type Peer struct {
	RaftID string `json:"raft_id"`
	Peer   string `json:"peer"` // host:port
}

func (p *Peers) envelopeFields() (*int, int, *string) { return &p.Format, 1, &p.Sum }

// ReadPeers reads peers.json. It returns the zero value if the file is missing, and
// an error if it is corrupt.
func ReadPeers(dir string) (Peers, error) {
	var p Peers
	err := load(filepath.Join(dir, PeersFile), &p)
	if errors.Is(err, fs.ErrNotExist) {
		return Peers{}, nil
	}
	if err != nil {
		return Peers{}, err
	}
	return p, nil
}

// Save replaces the file.
func (p Peers) Save(dir string) error { return save(filepath.Join(dir, PeersFile), &p) }

// Addresses returns the peer addresses of all servers but the one with Raft ID
// except.
func (p Peers) Addresses(except string) []string {
	var all []string
	for _, m := range p.Members {
		if m.RaftID != except {
			all = append(all, m.Peer)
		}
	}
	return all
}
