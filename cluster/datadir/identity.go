package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/uuid"

	"github.com/treenode/treenode/internal/lazyregexp"
)

const (
	// FormatPlain is the format of a directory without encrypted data.
	FormatPlain = 1
	// FormatEncrypted is the format of a directory that may hold encrypted data.
	// Versions without encryption support reject it, instead of mistaking the data
	// for corruption.
	FormatEncrypted = 2
)

// Format returns FormatEncrypted if encrypted is set, and otherwise FormatPlain.
func Format(encrypted bool) int {
	if encrypted {
		return FormatEncrypted
	}
	return FormatPlain
}

// Identity is the content of node.json. Read the package documentation before
// adding a field.
type Identity struct {
	Format int `json:"format"`
	// NodeID is the node the directory belongs to.
	NodeID string `json:"node_id"`
	// Instance distinguishes this directory from other directories of the same
	// node.
	Instance string `json:"instance"`
	// ClusterID is the cluster that the server belongs to or has promised to
	// bootstrap with. It is empty until then.
	ClusterID string `json:"cluster_id,omitempty"`
	// PledgedTo is the peer address of the node that was to bootstrap the cluster.
	PledgedTo string `json:"pledged_to,omitempty"`
	// Joining means that the server wants to join ClusterID and has never been in
	// its configuration. Such a server does not bootstrap a cluster. It keeps
	// requesting to join, even after a leader that mistakes it for another server
	// has sent it the log.
	Joining bool `json:"joining,omitempty"`
	// Logged means that the directory has had a log. If that log is missing, the
	// server has lost its votes and must not vote under the same Raft ID again.
	Logged bool `json:"logged,omitempty"`
	// Sum is the checksum of the other fields. Files from the first version have
	// none.
	Sum string `json:"sum,omitempty"`
}

func (id *Identity) envelopeFields() (*int, int, *string) { return &id.Format, id.Format, &id.Sum }

// RaftID returns the server's ID in the Raft configuration. It includes the
// instance, because a server's votes and log live in one particular directory.
func (id Identity) RaftID() string { return id.NodeID + "@" + id.Instance }

// Save replaces node.json atomically and durably.
func (id Identity) Save(dir string) error {
	if err := save(filepath.Join(dir, IdentityFile), &id); err != nil {
		return fail(err, "data directory %s can't be written", dir)
	}
	return nil
}

var nodeIDPattern = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// CheckNodeID returns an error if id is not a valid node ID.
func CheckNodeID(id string) error {
	if !nodeIDPattern.MatchString(id) {
		return fail(nil, "invalid node id %q: use 1 to 64 letters, digits, dots, dashes and underscores", id)
	}
	return nil
}

// Open creates a node's data directory, or checks that an existing one belongs to
// the node.
func Open(dir, nodeID string) (Identity, error) {
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return Identity{}, fail(err, "cannot create data directory %s", dir)
	}
	id, err := Read(dir, nodeID)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return initialize(dir, nodeID)
	case errors.As(err, new(*fs.PathError)):
		return Identity{}, fail(err, "data directory %s can't be read", dir)
	case err != nil:
		return Identity{}, err
	}
	// Rewrite the file, so that a read-only or full disk is reported now, with the
	// directory's name, and not at the first vote.
	return id, id.Save(dir)
}

// initialize writes the identity of an empty directory.
func initialize(dir, nodeID string) (Identity, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return Identity{}, fail(err, "data directory %s can't be read", dir)
	}
	for _, e := range entries {
		if e.Name() == BoltFile || e.Name() == WALDir || e.Name() == SnapshotDir {
			return Identity{}, fail(&CorruptionError{Path: filepath.Join(dir, IdentityFile), Reason: "the file is missing, although the directory contains " + e.Name()}, "data directory %s is damaged, or not a data directory", dir)
		}
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == FoundingDir }) {
		return Identity{}, fail(nil, "a restore into data directory %s was interrupted: repeat \"treenode restore\", or the \"treenode join\" that ran it. "+
			"To start without the archive's data instead, move the directory aside", dir)
	}
	instance, err := NewInstance()
	if err != nil {
		return Identity{}, err
	}
	id := Identity{Format: FormatPlain, NodeID: nodeID, Instance: instance}
	return id, id.Save(dir)
}

// NewInstance returns a random instance ID.
func NewInstance() (string, error) {
	random, err := uuid.NewRandom()
	if err != nil {
		return "", fail(err, "cannot generate random bytes")
	}
	return random.String()[:8], nil
}

// Read reads node.json and checks that it belongs to nodeID. It modifies nothing.
func Read(dir, nodeID string) (Identity, error) {
	id, err := ReadAny(dir)
	if err == nil && id.NodeID != nodeID {
		return Identity{}, fail(nil, "data directory %s belongs to node %q, but this is node %q; correct --node-id or --data-dir", dir, id.NodeID, nodeID)
	}
	return id, err
}

// ReadAny reads node.json without checking its node ID. The error is a
// *fs.PathError if the file cannot be read, and wraps a *CorruptionError if it is
// corrupt.
func ReadAny(dir string) (Identity, error) {
	path := filepath.Join(dir, IdentityFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return Identity{}, err
	}
	var id Identity
	err = json.Unmarshal(b, &id)
	sum := id.Sum
	id.Sum = ""
	switch {
	case err != nil || id.Instance == "":
		return Identity{}, fail(&CorruptionError{Path: path, Reason: "the file is not a valid identity file of a data directory", Err: err}, "data directory %s", dir)
	case sum != "" && sum != checksum(&id), sum == "" && !hasOnlyKnownFields(b):
		return Identity{}, fail(&CorruptionError{Path: path, Reason: "the file's checksum does not match its content"}, "data directory %s", dir)
	case id.Format != FormatPlain && id.Format != FormatEncrypted:
		return Identity{}, fail(nil, "%s has format %d, but this program reads only formats %d and %d; use the version of treenode that wrote it", path, id.Format, FormatPlain, FormatEncrypted)
	}
	return id, nil
}

// hasOnlyKnownFields reports whether a node.json without a checksum really comes
// from the first version. Corruption may instead have changed the checksum's key.
func hasOnlyKnownFields(b []byte) bool {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(new(Identity)) == nil
}

// Check verifies that node.json still matches the running server; otherwise a
// problem would go unnoticed until the next start. The error is a *CorruptionError.
func Check(dir, nodeID, raftID string) error {
	path := filepath.Join(dir, IdentityFile)
	id, err := Read(dir, nodeID)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &CorruptionError{Path: path, Reason: "the file is missing"}
	case err != nil:
		if corruption := AsCorruption(err); corruption != nil {
			return corruption
		}
		return &CorruptionError{Path: path, Reason: "the file can't be read", Err: err}
	case id.RaftID() != raftID:
		return &CorruptionError{Path: path, Reason: "the file belongs to another server"}
	}
	return nil
}
