package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/treenode/treenode/cluster/atrest"
)

// usageKey is the stable key that records which encryption keys the entries use. It
// is updated before the first entry with a new key, so the needed keys are known
// without reading the log. A log that was never encrypted has no such record.
var usageKey = []byte("treenode/keys")

// keyUsage lists the encryption keys of a log's entries, in order of first use.
type keyUsage []keyRange

// keyRange is a key, or none, and the range of indexes that contains its entries.
// Entries with other keys may lie in between. For the current key, to is
// math.MaxUint64.
type keyRange struct {
	ref      atrest.Ref
	from, to uint64
}

// withKey returns the usage after the entries from index next on start using key,
// which is nil for no encryption. first is the log's first index, or 0 if it is
// empty. withKey also reports whether the usage changed. It drops the keys of
// entries that no longer exist.
func (u keyUsage) withKey(key *atrest.Key, first, next uint64) (keyUsage, bool) {
	var ref atrest.Ref
	if key != nil {
		ref = key.Ref()
	}
	i := slices.IndexFunc(u, func(r keyRange) bool { return r.ref.ID == ref.ID })
	alreadyInUse := i >= 0 && u[i].to == math.MaxUint64 && u[i].from <= next
	neverEncrypted := len(u) == 0 && ref.IsPlain()
	if alreadyInUse || neverEncrypted {
		return u, false
	}
	after := keyUsage{}
	if len(u) == 0 && first != 0 {
		after = append(after, keyRange{from: first, to: next - 1})
	}
	from := next
	for _, r := range u {
		r.to = min(r.to, next-1)
		if r.ref.ID == ref.ID && r.from < next && first != 0 && r.to >= first {
			from = r.from // the range may now include entries with other keys
			continue
		}
		if r.ref.ID != ref.ID && first != 0 && r.from <= r.to && r.to >= first {
			after = append(after, r)
		}
	}
	return append(after, keyRange{ref, from, math.MaxUint64}), true
}

// keysInRange returns the keys of the entries from first to last. The zero Ref
// stands for unencrypted entries.
func (u keyUsage) keysInRange(first, last uint64) []atrest.Ref {
	if last == 0 {
		return nil
	}
	if len(u) == 0 {
		return []atrest.Ref{{}}
	}
	var refs []atrest.Ref
	for _, r := range u {
		if r.from <= last && r.to >= first {
			refs = append(refs, r.ref)
		}
	}
	return refs
}

// KeysInUse returns the keys of the log's entries and of the last write. The zero
// Ref means that some entries are unencrypted.
func (s *Store) KeysInUse() []atrest.Ref {
	s.rangeMu.RLock()
	defer s.rangeMu.RUnlock()
	refs := s.usage.keysInRange(s.first, s.last)
	if !s.lastWriteKey.IsPlain() && !slices.Contains(refs, s.lastWriteKey) {
		refs = append(refs, s.lastWriteKey)
	}
	return refs
}

// acquireKey returns the key for a write, and marks it as in use.
func (s *Store) acquireKey() *atrest.Key {
	if s.opts.Keys == nil {
		return nil
	}
	s.rangeMu.Lock()
	defer s.rangeMu.Unlock()
	key := s.opts.Keys.Keys().Active()
	s.lastWriteKey = atrest.Ref{}
	if key != nil {
		s.lastWriteKey = key.Ref()
	}
	return key
}

// missingKey returns the error for an unavailable key.
func (s *Store) missingKey(id atrest.ID) error {
	s.rangeMu.RLock()
	defer s.rangeMu.RUnlock()
	ref := atrest.Ref{Name: "?", ID: id}
	for _, r := range s.usage {
		if r.ref.ID == id {
			ref = r.ref
		}
	}
	return s.opts.Keys.Keys().Require(s.path, ref)
}

// loadUsage reads the key usage, and fails if a needed key is missing.
func (s *Store) loadUsage() error {
	sealed, err := s.inner.Get(usageKey)
	switch {
	case errors.Is(err, raftboltdb.ErrKeyNotFound):
		if slices.Contains(s.keys, string(usageKey)) {
			return &CorruptError{Path: s.stableFile(), Key: string(usageKey), Reason: "the value was stored earlier, but is now missing"}
		}
		return nil
	case err != nil:
		return &OpenError{Path: s.path, Err: err}
	}
	b, reason := openValue(usageKey, sealed)
	if reason == "" {
		s.usage, reason = decodeUsage(b)
	}
	if reason != "" {
		return &CorruptError{Path: s.stableFile(), Key: string(usageKey), Reason: reason}
	}
	if err := s.opts.Keys.Keys().Require(s.path, s.KeysInUse()...); err != nil || s.opts.Keys != nil {
		return err
	}
	// No keys are configured or needed. Record that, because a version without
	// encryption support may append next.
	if u, changed := s.usage.withKey(nil, s.first, s.last+1); changed {
		if err := s.setUsage(u); err != nil {
			return &OpenError{Path: s.path, Err: err}
		}
	}
	return nil
}

// setUsage stores the key usage. The caller must hold writeMu.
func (s *Store) setUsage(u keyUsage) error {
	if err := s.setStable(usageKey, u.encode()); err != nil {
		return err
	}
	s.rangeMu.Lock()
	defer s.rangeMu.Unlock()
	s.usage = u
	return nil
}

// encode writes each range as from(8) to(8) id(8) nameLen(1) name.
func (u keyUsage) encode() []byte {
	var b []byte
	for _, r := range u {
		b = binary.BigEndian.AppendUint64(b, r.from)
		b = binary.BigEndian.AppendUint64(b, r.to)
		b = append(b, r.ref.ID[:]...)
		b = append(append(b, byte(len(r.ref.Name))), r.ref.Name...) //nolint:gosec // at most atrest.NameLenMax
	}
	return b
}

func decodeUsage(b []byte) (u keyUsage, reason string) {
	const fixed = 8 + 8 + atrest.IDLen + 1
	for len(b) > 0 {
		if len(b) < fixed || len(b)-fixed < int(b[fixed-1]) || b[fixed-1] > atrest.NameLenMax {
			return nil, fmt.Sprintf("the list of encryption keys is truncated after %d keys", len(u))
		}
		r := keyRange{from: binary.BigEndian.Uint64(b), to: binary.BigEndian.Uint64(b[8:])}
		r.ref.ID = atrest.ID(b[16:][:atrest.IDLen])
		name := fixed + int(b[fixed-1])
		r.ref.Name = string(b[fixed:name])
		u, b = append(u, r), b[name:]
	}
	return u, ""
}
