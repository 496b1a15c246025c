package fsm

import (
	"errors"
	"fmt"

	"github.com/treenode/treenode/fsm/tree"
)

// A packed command is dictionary-encoded: it contains each string and provider reference once.
// A claim for ten thousand consumers of one project, on a few providers, shrinks to a quarter.
//
//	packedMark     16 bytes, in place of a plain command's request ID
//	packedVersion  1 byte
//	               the plain command's fields, with a number for each string and reference:
//	               0 followed by the value on its first occurrence, and afterwards its
//	               position in the dictionary, starting at 1
//
// Strings and references have separate dictionaries. Each command has exactly one packed
// encoding, and the decoder accepts no other.

// packedMark is the Max UUID (RFC 9562, section 5.10), which is never a valid request ID.
var packedMark = tree.UUID{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}

// packedVersion is the version of the packed encoding.
const packedVersion = 1

var errPackedMark = errors.New("the request id must not be the UUID with all bits set")

// IsPacked reports whether an encoded command is packed. Reading one requires LevelRules.
func IsPacked(command []byte) bool {
	return len(command) >= len(packedMark) && command[0] == packedMark[0] && tree.UUID(command[:len(packedMark)]) == packedMark
}

// Pack is like Encode, but uses the dictionary encoding for large commands.
func (cmd Command) Pack() ([]byte, error) {
	c := &codec{dict: newPackedDict()}
	c.packed(&cmd)
	return c.buf, c.err
}

func (c *codec) packed(cmd *Command) {
	mark, version := packedMark, uint8(packedVersion)
	c.uuid(&mark)
	c.uint8(&version)
	if c.err == nil && version != packedVersion {
		c.fail(fmt.Errorf("unknown version %d of the packed command encoding", version))
	}
	c.command(cmd)
}

// packedDict holds the strings and references seen so far in a packed command.
type packedDict struct {
	strings dictionary[string]
	refs    dictionary[tree.Ref]
}

func newPackedDict() *packedDict {
	return &packedDict{dictionary[string]{numbers: map[string]uint64{}}, dictionary[tree.Ref]{numbers: map[tree.Ref]uint64{}}}
}

// dictionary numbers values from 1, in order of first occurrence.
type dictionary[T comparable] struct {
	numbers map[T]uint64
	values  []T // while decoding
}

// dictValue encodes or decodes a value: as a literal the first time, and as its dictionary number
// afterwards.
func dictValue[T comparable](c *codec, dict *dictionary[T], v *T, literal func(*codec, *T)) {
	number := uint64(0)
	if !c.decoding {
		number = dict.numbers[*v]
	}
	c.uint64(&number)
	switch {
	case c.err != nil:
		return
	case number > uint64(len(dict.numbers)):
		c.fail(fmt.Errorf("the packed command refers to name %d before defining it", number))
		return
	case number > 0:
		if c.decoding {
			*v = dict.values[number-1]
		}
		return
	}
	if literal(c, v); c.err != nil {
		return
	}
	if c.decoding {
		if dict.numbers[*v] > 0 {
			c.fail(errors.New("the packed command defines the same name twice"))
			return
		}
		dict.values = append(dict.values, *v)
	}
	dict.numbers[*v] = uint64(len(dict.numbers) + 1)
}
