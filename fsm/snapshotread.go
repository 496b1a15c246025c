package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/treenode/treenode/fsm/tree"
)

// ReadSnapshot reads and verifies a whole snapshot: its sum, its order and
// counts, and every invariant of the state. Errors about its content wrap
// ErrSnapshot.
func ReadSnapshot(from io.Reader) (*View, error) { return ReadSnapshotBeside(from, tree.InTurn) }

// ReadSnapshotBeside is like ReadSnapshot, but uses runTask to do parts of the work concurrently. The
// result is the same.
func ReadSnapshotBeside(from io.Reader, runTask tree.Beside) (*View, error) {
	r := &recordReader{bytes: newChunkReader(from, runTask), owners: map[string]string{}}
	v, err := r.snapshot()
	r.bytes.waitHash()
	if errors.Is(err, ErrSnapshot) { // from the checksum
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	return v, nil
}

type recordReader struct {
	bytes  *chunkReader
	format snapshotFormat
	kind   uint8
	body   []byte // valid until the next record is read

	keyKind uint8 // record kind of key, the previous sort key
	key     []byte
	codec   codec   // reused for each record
	number  [4]byte // buffer for a numeric sort key

	// Most records are providers or consumers, so their storage is reused.
	provider tree.ProviderRecord
	consumer tree.ConsumerRecord
	owners   map[string]string
}

func (r *recordReader) snapshot() (*View, error) {
	start, err := r.bytes.take(uint64(len(snapshotMagic) + 1))
	if err != nil {
		return nil, err
	}
	if string(start[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errors.New("the snapshot header is missing")
	}
	version := int(start[len(snapshotMagic)])
	if version < snapshotVersion || version >= len(snapshotFormats) {
		return nil, formatErrorf("the snapshot has format version %d, but this program reads up to version %d", version, len(snapshotFormats)-1)
	}
	r.format = snapshotFormats[version]
	var h snapshotHeader
	if err := r.next(); err != nil {
		return nil, err
	}
	if err := decode(r, recordHeader, &h, r.format.header); err != nil {
		return nil, err
	}
	b := tree.NewBuilder(h.meta, r.bytes.runTask)
	v := &View{
		Index: h.index, logTime: h.logTime, requests: newRequestTable(), clusterRequests: newRequestTable(),
		joinTokens: h.tokens, givenUpFor: h.givenUpFor, ticketKey: h.ticketKey,
	}
	if err := checkJoinTokens(h.tokens, version); err != nil {
		return nil, err
	}
	v.requests.floor, v.clusterRequests.floor = h.floor, h.clusterFloor
	counts := recordCounts{recordHeader: 1}
	for last := uint8(recordHeader); ; {
		if err := r.next(); err != nil {
			return nil, err
		}
		if r.kind < last {
			return nil, fmt.Errorf("records are out of order: kind %d follows kind %d", r.kind, last)
		}
		last = r.kind
		if r.kind == r.format.footer {
			break
		}
		if err := r.add(b, v); err != nil {
			return nil, err
		}
		counts[r.kind]++
	}
	var written recordCounts
	if err := decode(r, r.format.footer, &written, r.format.counts); err != nil {
		return nil, err
	}
	if written != counts {
		return nil, fmt.Errorf("the footer lists the record counts %v, but the snapshot contains %v", written, counts)
	}
	if err := r.trailer(); err != nil {
		return nil, err
	}
	v.Tree, err = b.Build()
	return v, err
}

// add decodes the current record and adds it to the builder or the view.
func (r *recordReader) add(b *tree.Builder, v *View) error {
	if r.kind > r.format.footer {
		return fmt.Errorf("unknown record kind %d", r.kind)
	}
	switch r.kind {
	case recordClass, recordTrait:
		var t tree.TermRecord
		if err := decode(r, r.kind, &t, (*codec).term); err != nil {
			return err
		}
		if err := r.checkOrder(binary.BigEndian.AppendUint32(r.number[:0], t.Number)); err != nil {
			return err
		}
		if r.kind == recordClass {
			b.AddClass(t)
		} else {
			b.AddTrait(t)
		}
	case recordProvider:
		p := &r.provider
		if err := decode(r, r.kind, p, (*codec).provider); err != nil {
			return err
		}
		if err := r.checkOrder(binary.BigEndian.AppendUint32(r.number[:0], p.Number)); err != nil {
			return err
		}
		b.AddProvider(*p)
	case recordConsumer:
		c := &r.consumer
		if err := decode(r, r.kind, c, (*codec).consumer); err != nil {
			return err
		}
		if err := r.checkOrder(c.UUID[:]); err != nil {
			return err
		}
		b.AddConsumer(*c)
	case recordResult:
		return r.addResult(&v.requests)
	case recordClusterResult:
		return r.addResult(&v.clusterRequests)
	case recordProviderTombstone, recordConsumerTombstone:
		var g tree.GoneRecord
		if err := decode(r, r.kind, &g, (*codec).tombstone); err != nil {
			return err
		}
		key := append([]byte{0}, g.UUID[:]...)
		if g.Newer {
			key[0] = 1
		}
		if err := r.checkOrder(key); err != nil {
			return err
		}
		if r.kind == recordProviderTombstone {
			b.AddGoneProvider(g)
		} else {
			b.AddGoneConsumer(g)
		}
	case recordName:
		var n tree.NameRecord
		if err := decode(r, r.kind, &n, (*codec).name); err != nil {
			return err
		}
		if err := r.checkOrder(append([]byte{byte(n.Of)}, n.UUID[:]...)); err != nil {
			return err
		}
		b.AddName(n)
	case recordCordon:
		var c tree.CordonRecord
		if err := decode(r, r.kind, &c, (*codec).cordon); err != nil {
			return err
		}
		if err := r.checkOrder(binary.BigEndian.AppendUint32(r.number[:0], c.Provider)); err != nil {
			return err
		}
		b.AddCordon(c)
	case recordPulse:
		var p tree.PulseRecord
		if err := decode(r, r.kind, &p, (*codec).pulse); err != nil {
			return err
		}
		if err := r.checkOrder(binary.BigEndian.AppendUint32(r.number[:0], p.Provider)); err != nil {
			return err
		}
		b.AddPulse(p)
	case recordHold:
		var h tree.HoldRecord
		if err := decode(r, r.kind, &h, (*codec).hold); err != nil {
			return err
		}
		if err := r.checkOrder(h.Consumer[:]); err != nil {
			return err
		}
		b.AddHold(h)
	case recordLimit:
		var l tree.LimitRecord
		if err := decode(r, r.kind, &l, (*codec).limit); err != nil {
			return err
		}
		if err := r.checkOrder(binary.BigEndian.AppendUint32(append([]byte(l.Project), 0), l.Class)); err != nil {
			return err
		}
		b.AddLimit(l)
	case recordExpiredClaim, recordUnclaimed, recordHoldTerms, recordGPUTime:
		return r.addJobs(b)
	case recordGap:
		return r.addGap(b)
	case recordResume:
		return r.addResume(v)
	case recordHolder:
		return r.addHolder(b)
	case recordJobTotals, recordJob, recordCancellation, recordOuter, recordStopping, recordIdleNotice:
		return r.addJobRecord(b)
	case recordJobWithFields:
		return r.addJobWithFields(b)
	case recordGrace:
		return r.addGrace(v)
	default:
		return r.addPeople(b)
	}
	return nil
}

func (r *recordReader) addResult(to *requestTable) error {
	var a storedResult
	if err := decode(r, r.kind, &a, r.format.result); err != nil {
		return err
	}
	if err := r.checkOrder(a.id[:]); err != nil {
		return err
	}
	if bytes.Compare(a.id[:], to.floor[:]) <= 0 {
		return fmt.Errorf("request id %s is stored, although all ids up to %s have expired", a.id, to.floor)
	}
	if _, err := a.result(); err != nil {
		return fmt.Errorf("stored result of request %s: %w", a.id, err)
	}
	if a.omitted < 0 {
		return fmt.Errorf("the stored result of request %s has a negative count of omitted elements: %d", a.id, a.omitted)
	}
	a.outcome = append([]byte(nil), a.outcome...)
	to.byID.Set(to.writer, a.id, &a)
	to.bytes += a.size()
	return nil
}

// checkOrder rejects a key that is not greater than the previous key of the same record kind.
func (r *recordReader) checkOrder(key []byte) error {
	if r.keyKind == r.kind && bytes.Compare(key, r.key) <= 0 {
		return fmt.Errorf("record kind %d: key %x is out of order after %x", r.kind, key, r.key)
	}
	r.keyKind, r.key = r.kind, append(r.key[:0], key...)
	return nil
}

// next reads one record's kind and payload.
func (r *recordReader) next() error {
	b, err := r.bytes.take(1)
	if err != nil {
		return err
	}
	r.kind = b[0]
	size, err := r.size()
	if err != nil {
		return err
	}
	r.body, err = r.bytes.take(size)
	return err
}

// size reads a record's length, a varint.
func (r *recordReader) size() (uint64, error) {
	var number [binary.MaxVarintLen64]byte
	for n := range number {
		b, err := r.bytes.take(1)
		if err != nil {
			return 0, err
		}
		number[n] = b[0]
		if b[0] < 0x80 {
			var size uint64
			c := codec{buf: number[:n+1], decoding: true}
			c.uint64(&size)
			return size, c.err
		}
	}
	return 0, errors.New("a record's length overflows 64 bits")
}

func decode[T any](r *recordReader, kind uint8, v *T, fields func(*codec, *T)) error {
	if r.kind != kind {
		return fmt.Errorf("found record kind %d, expected %d", r.kind, kind)
	}
	c := &r.codec
	*c = codec{buf: r.body, decoding: true}
	if kind == recordConsumer || kind == recordJob || kind == recordJobWithFields {
		c.interned = r.owners
	}
	fields(c, v)
	if err := c.end(); err != nil {
		return fmt.Errorf("record kind %d: %w", kind, err)
	}
	return nil
}

// trailer compares the sum and makes sure that nothing follows it.
func (r *recordReader) trailer() error {
	if _, err := r.bytes.take(sha256.Size); err != nil {
		return err
	}
	if _, err := r.bytes.take(1); !errors.Is(err, io.EOF) {
		return errors.New("unexpected data after the end of the snapshot")
	}
	r.bytes.waitHash()
	return r.bytes.sum.Check()
}
