package logstore

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/atrest"
)

// formatVersion is the version of everything that the store writes.
const formatVersion = 1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sealing an entry adds a checksum and, optionally, encryption. The result is
// stored as the Data of an outer raft.Log:
//
//	crc32c(4) flags(1) term(8) type(1) seconds(8) nanoseconds(4) extensionsLen(4) extensions data
//
// With flagEncrypted, an atrest record that contains the extensions and data takes
// their place. Its context is the index and the header without the checksum, so it
// decrypts only at its own position.
//
// The checksum covers the index and the rest of the bytes as they are on disk, so
// corruption is detected without a key. The other fields of the outer log are
// non-zero constants. The inner store encodes field names, and a corrupt name would
// go unnoticed if the field's value were zero.
const (
	sealFlags      = 4
	sealTerm       = 5
	sealType       = 13
	sealSeconds    = 14
	sealNanos      = 22
	sealExtensions = 26
	sealHeaderLen  = 30

	flagAppendedAt = 1
	flagEncrypted  = 2

	outerTerm = 1
	outerType = raft.LogNoop
)

var outerAppendedAt = time.Unix(1, 0).UTC()

// sealLog returns the outer log that stores l, encrypted if key is not nil.
func sealLog(l *raft.Log, key *atrest.Key) (*raft.Log, error) {
	headerLen, size := sealHeaderLen, sealHeaderLen+len(l.Extensions)+len(l.Data)
	if key != nil {
		headerLen, size = headerLen+atrest.PrefixLen, size+atrest.Overhead
	}
	b := make([]byte, headerLen, size)
	if !l.AppendedAt.IsZero() {
		b[sealFlags] |= flagAppendedAt
		binary.BigEndian.PutUint64(b[sealSeconds:], uint64(l.AppendedAt.Unix()))     //nolint:gosec // the bits are read back as signed
		binary.BigEndian.PutUint32(b[sealNanos:], uint32(l.AppendedAt.Nanosecond())) //nolint:gosec // below a thousand million
	}
	binary.BigEndian.PutUint64(b[sealTerm:], l.Term)
	b[sealType] = byte(l.Type)
	binary.BigEndian.PutUint32(b[sealExtensions:], uint32(len(l.Extensions))) //nolint:gosec // Raft sends no entry of that size
	b = append(b, l.Extensions...)
	b = append(b, l.Data...)
	if key != nil {
		b[sealFlags] |= flagEncrypted
		var err error
		if b, err = key.Seal(b, sealHeaderLen, sealContext(l.Index, b)); err != nil {
			return nil, err
		}
	}
	binary.BigEndian.PutUint32(b, entryChecksum(l.Index, b[sealFlags:]))
	return &raft.Log{
		Index:      l.Index,
		Term:       outerTerm,
		Type:       outerType,
		Data:       b,
		Extensions: []byte{formatVersion},
		AppendedAt: outerAppendedAt,
	}, nil
}

// sealContext returns the encryption context of an entry.
func sealContext(index uint64, b []byte) []byte {
	return append(binary.BigEndian.AppendUint64(nil, index), b[sealFlags:sealHeaderLen]...)
}

// verifyLog verifies an outer log that was read at index. It returns the reason for
// a mismatch, or "".
func verifyLog(index uint64, outer *raft.Log) (reason string) {
	switch {
	case outer.Index != index:
		return fmt.Sprintf("the record is labeled as entry %d", outer.Index)
	case len(outer.Extensions) != 1 || outer.Extensions[0] != formatVersion:
		return fmt.Sprintf("the record has format version %v, expected %d", outer.Extensions, formatVersion)
	case outer.Term != outerTerm || outer.Type != outerType ||
		outer.AppendedAt != outerAppendedAt: // not Equal, which ignores the zone and spare bits
		return "the record's envelope is damaged"
	case len(outer.Data) < sealHeaderLen:
		return fmt.Sprintf("the record is truncated: its %d bytes are too few for a header", len(outer.Data))
	}
	b := outer.Data
	if want, got := binary.BigEndian.Uint32(b), entryChecksum(index, b[sealFlags:]); want != got {
		return fmt.Sprintf("the record's checksum is %08x, expected %08x", got, want)
	}
	if b[sealFlags]&^(flagAppendedAt|flagEncrypted) != 0 {
		return "the record's header has an unexpected format"
	}
	return ""
}

// openLog decodes a verified outer log into l, which may then alias its data. On
// failure it leaves l unchanged, and returns the reason or the ID of the missing
// key.
func openLog(outer *raft.Log, l *raft.Log, keys *atrest.Keys) (reason string, missing atrest.ID) {
	b := outer.Data
	rest := b[sealHeaderLen:]
	if b[sealFlags]&flagEncrypted != 0 {
		id, ok := atrest.SealedBy(rest)
		if !ok {
			return "the record is too short to be encrypted", missing
		}
		key := keys.Find(id)
		if key == nil {
			return "", id
		}
		var err error
		if rest, err = key.Open(rest, sealContext(outer.Index, b)); err != nil {
			return fmt.Sprintf("the record cannot be decrypted with its key %v", key), missing
		}
	}
	extensionsLen := uint64(binary.BigEndian.Uint32(b[sealExtensions:]))
	if extensionsLen > uint64(len(rest)) {
		return "the record's header has an unexpected format", missing
	}
	*l = raft.Log{
		Index:      outer.Index,
		Term:       binary.BigEndian.Uint64(b[sealTerm:]),
		Type:       raft.LogType(b[sealType]),
		Extensions: orNil(rest[:extensionsLen:extensionsLen]),
		Data:       orNil(rest[extensionsLen:]),
	}
	if b[sealFlags]&flagAppendedAt != 0 {
		seconds := int64(binary.BigEndian.Uint64(b[sealSeconds:])) //nolint:gosec // written from a signed one
		l.AppendedAt = time.Unix(seconds, int64(binary.BigEndian.Uint32(b[sealNanos:]))).UTC()
	}
	return "", missing
}

func entryChecksum(index uint64, b []byte) uint32 {
	var key [8]byte
	binary.BigEndian.PutUint64(key[:], index)
	return crc32.Update(crc32.Checksum(key[:], castagnoli), castagnoli, b)
}

// A sealed stable value is version(1) crc32c(4) value. The checksum covers the
// version, the key's length, the key and the value.
const valueHeaderLen = 5

func sealValue(key, value []byte) []byte {
	b := make([]byte, valueHeaderLen, valueHeaderLen+len(value))
	b[0] = formatVersion
	b = append(b, value...)
	binary.BigEndian.PutUint32(b[1:], valueChecksum(key, b))
	return b
}

func openValue(key, b []byte) (value []byte, reason string) {
	if len(b) < valueHeaderLen {
		return nil, fmt.Sprintf("the record is truncated: its %d bytes are too few for a header", len(b))
	}
	if want, got := binary.BigEndian.Uint32(b[1:]), valueChecksum(key, b); want != got {
		return nil, fmt.Sprintf("the record's checksum is %08x, expected %08x", got, want)
	}
	if b[0] != formatVersion {
		return nil, fmt.Sprintf("the record has format version %d, expected %d", b[0], formatVersion)
	}
	return b[valueHeaderLen:], ""
}

func valueChecksum(key, sealed []byte) uint32 {
	var prefix [9]byte
	prefix[0] = sealed[0]
	binary.BigEndian.PutUint64(prefix[1:], uint64(len(key)))
	sum := crc32.Checksum(prefix[:], castagnoli)
	sum = crc32.Update(sum, castagnoli, key)
	return crc32.Update(sum, castagnoli, sealed[valueHeaderLen:])
}

func orNil(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return b
}
