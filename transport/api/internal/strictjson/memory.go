package strictjson

import (
	"reflect"

	"github.com/treenode/treenode/transport/api/internal/apierr"
	"github.com/treenode/treenode/transport/wire"
)

// The three bytes of "{}," can become hundreds in memory, so the decoder counts every value by
// its size. The allowance depends on the body's length, so that many small bodies, as in a batch,
// can't take more than a large one. The densest valid bodies need a factor of about 35, and the
// largest populate that fits into the log about 45 MiB.
const (
	baseValueBytes   = 64 << 10
	valueBytesFactor = 40
	maxValueBytes    = 74 << 20
	// minValueBytes allows for what a handler makes of a small value.
	minValueBytes = 96
)

// count charges for a new value of the given size.
func (d *decoder) count(size uintptr) *wire.Error {
	d.bytesLeft -= max(minValueBytes, int(size))
	if d.bytesLeft < 0 {
		return apierr.New(wire.CodeTooLarge, d.fieldPath(), "the body has too many values; split the request")
	}
	return nil
}

// entryBytes estimates what the next entry adds to a map. The first one allocates a whole
// group of entries, and a large map is about half empty.
func entryBytes(m reflect.Value) uintptr {
	const (
		groupSize = 8
		// A map allocates a larger element separately, and has a pointer to it.
		maxInlineBytes = 128
		pointerBytes   = 8
	)
	inline, separate := m.Type().Elem().Size(), uintptr(0)
	if inline > maxInlineBytes {
		inline, separate = pointerBytes, inline
	}
	entry := m.Type().Key().Size() + inline
	switch {
	case m.Len() == 0:
		return groupSize*entry + separate
	case m.Len() < groupSize:
		return separate
	}
	return 2*entry + separate
}
