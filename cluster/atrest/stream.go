package atrest

import (
	"bufio"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// A sealed stream is a header followed by chunks. The header is:
//
//	magic(16) version(1) id(8) nameLen(1) name salt(32) crc32c(4)
//
// The checksum covers the rest of the header, so that corruption is not mistaken
// for a different key. Each chunk is chunkLen bytes plus a tag. The last chunk may
// be shorter, and is empty only if the whole stream is.
const (
	streamMagic    = "treenode sealed\n"
	streamVersion  = 1
	saltLen        = 32
	chunkLen       = 64 << 10
	fixedHeaderLen = len(streamMagic) + 1 + IDLen + 1
	// MaxStreamHeaderLen is the maximum length of a stream's header.
	MaxStreamHeaderLen  = fixedHeaderLen + NameLenMax + saltLen + crc32.Size
	lastChunkFlagOffset = 11 // position of the nonce byte that marks the last chunk
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errHeader reports a corrupt header.
var errHeader = errors.New("the encryption header is damaged")

// chunkCipher seals or opens the chunks of a stream in order.
type chunkCipher struct {
	aead  cipher.AEAD
	next  uint64
	ended bool
}

func (k *Key) newChunkCipher(header []byte, context string) (*chunkCipher, error) {
	salt := header[len(header)-crc32.Size-saltLen : len(header)-crc32.Size]
	fixed := header[:len(header)-crc32.Size-saltLen]
	key, err := k.derive(salt, fmt.Sprintf("stream, header %x, context %s", fixed, context), KeyLen)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	return &chunkCipher{aead: aead}, err
}

// nonce returns the nonce of the next chunk, and advances the counter.
func (c *chunkCipher) nonce(last bool) []byte {
	nonce := make([]byte, lastChunkFlagOffset+1)
	binary.BigEndian.PutUint64(nonce[lastChunkFlagOffset-8:], c.next)
	if last {
		nonce[lastChunkFlagOffset] = 1
	}
	c.next, c.ended = c.next+1, last
	return nonce
}

// Writer seals the data written to it. It is not safe for concurrent use.
type Writer struct {
	dst    io.Writer
	chunks *chunkCipher
	buf    []byte // the current chunk's plaintext, with capacity for the tag
	err    error
}

// NewWriter starts a sealed stream on w, bound to a context that the reader must
// also supply. The stream is incomplete until Close.
func NewWriter(w io.Writer, k *Key, context string) (*Writer, error) {
	header := append(make([]byte, 0, MaxStreamHeaderLen), streamMagic...)
	header = append(append(header, streamVersion), k.ref.ID[:]...)
	header = append(append(header, byte(len(k.ref.Name))), k.ref.Name...) //nolint:gosec // at most NameLenMax
	salt := make([]byte, saltLen)
	_, _ = rand.Read(salt) // crashes instead of returning an error
	header = append(header, salt...)
	header = binary.BigEndian.AppendUint32(header, crc32.Checksum(header, castagnoli))
	c, err := k.newChunkCipher(header, context)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(header); err != nil {
		return nil, err
	}
	return &Writer{dst: w, chunks: c, buf: make([]byte, 0, chunkLen+tagLen)}, nil
}

// Write implements io.Writer. A full chunk is held until more data arrives, because
// it may be the last.
func (w *Writer) Write(b []byte) (n int, err error) {
	if w.chunks.ended && w.err == nil {
		w.err = errors.New("the stream is closed")
	}
	for len(b) > 0 {
		if len(w.buf) == chunkLen {
			w.flush(false)
		}
		if w.err != nil {
			return n, w.err
		}
		m := min(len(b), chunkLen-len(w.buf))
		w.buf = append(w.buf, b[:m]...)
		b, n = b[m:], n+m
	}
	return n, w.err
}

func (w *Writer) flush(last bool) {
	if w.err != nil {
		return
	}
	_, w.err = w.dst.Write(w.chunks.aead.Seal(w.buf[:0], w.chunks.nonce(last), w.buf, nil))
	w.buf = w.buf[:0]
}

// Close writes the last chunk. It does not close the underlying writer.
func (w *Writer) Close() error {
	if !w.chunks.ended {
		w.flush(true)
	}
	return w.err
}

// ParseStreamHeader parses a stream's header from its first MaxStreamHeaderLen bytes, or from
// all of it if it is shorter. It returns the stream's key and the header's size, or
// sealed false if the stream is not sealed. An error means that the header is
// corrupt or has an unknown version.
func ParseStreamHeader(header []byte) (ref Ref, size int, sealed bool, err error) {
	if !bytes.HasPrefix(header, []byte(streamMagic)) {
		return Ref{}, 0, false, nil
	}
	if len(header) < fixedHeaderLen {
		return Ref{}, 0, true, errHeader
	}
	name := int(header[fixedHeaderLen-1])
	size = fixedHeaderLen + name + saltLen + crc32.Size
	if name > NameLenMax || size > len(header) {
		return Ref{}, 0, true, errHeader
	}
	sum := header[size-crc32.Size : size]
	if binary.BigEndian.Uint32(sum) != crc32.Checksum(header[:size-crc32.Size], castagnoli) {
		return Ref{}, 0, true, errHeader
	}
	if v := header[len(streamMagic)]; v != streamVersion {
		return Ref{}, 0, true, fmt.Errorf("the encrypted data has format %d, but this program reads format %d", v, streamVersion)
	}
	id := ID(header[len(streamMagic)+1:][:IDLen])
	return Ref{Name: string(header[fixedHeaderLen : fixedHeaderLen+name]), ID: id}, size, true, nil
}

// Reader decrypts a sealed stream. It is not safe for concurrent use.
type Reader struct {
	src       io.Reader
	headerLen int64
	chunks    *chunkCipher
	sealed    []byte // the next sealed chunk, plus one byte of lookahead
	sealedLen int    // valid bytes in sealed
	plainBuf  []byte // buffer for a decrypted chunk
	plain     []byte // the unread part of plainBuf
	err       error
}

// Open returns a reader that decrypts r if it is a sealed stream, and otherwise
// passes it through.
func Open(r io.Reader, keys *Keys, context string) (io.Reader, error) {
	b := bufio.NewReader(r)
	header, err := b.Peek(len(streamMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if !bytes.HasPrefix(header, []byte(streamMagic)) {
		return b, nil
	}
	return NewReader(b, keys, context)
}

// NewReader opens a stream that was sealed with one of keys and the same context.
// It returns a *MissingKeyError if the key is absent, and another error if r is not
// a valid sealed stream.
func NewReader(r io.Reader, keys *Keys, context string) (*Reader, error) {
	header := make([]byte, MaxStreamHeaderLen)
	n, err := io.ReadFull(r, header)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return nil, err
	}
	ref, size, sealed, err := ParseStreamHeader(header[:n])
	switch {
	case err != nil:
		return nil, err
	case !sealed:
		return nil, errors.New("the data is not encrypted")
	}
	if err := keys.Require("", ref); err != nil {
		return nil, err
	}
	c, err := keys.Find(ref.ID).newChunkCipher(header[:size], context)
	if err != nil {
		return nil, err
	}
	return &Reader{
		src: io.MultiReader(bytes.NewReader(header[size:n]), r), headerLen: int64(size), chunks: c, sealed: make([]byte, chunkLen+tagLen+1), plainBuf: make([]byte, 0, chunkLen),
	}, nil
}

// Read implements io.Reader. It returns only authenticated data. An error that
// matches ErrForged means that the next chunk is modified or missing.
func (r *Reader) Read(b []byte) (int, error) {
	for len(r.plain) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.readChunk()
	}
	n := copy(b, r.plain)
	r.plain = r.plain[n:]
	return n, nil
}

// PlainSize returns the plaintext size of the stream, given its sealed size. It
// returns false if no stream has that sealed size.
func (r *Reader) PlainSize(size int64) (int64, bool) {
	sealed := size - r.headerLen
	if sealed < tagLen {
		return 0, false
	}
	n := (sealed + chunkLen + tagLen - 1) / (chunkLen + tagLen)
	plain := sealed - n*tagLen
	return plain, n == 1 || plain > (n-1)*chunkLen
}

// readChunk decrypts the next chunk. A chunk is the last if no data follows it.
func (r *Reader) readChunk() {
	if r.chunks.ended {
		r.err = io.EOF
		return
	}
	n, err := io.ReadFull(r.src, r.sealed[r.sealedLen:])
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		r.err = err
		return
	}
	have := r.sealedLen + n
	last := have < len(r.sealed)
	chunk := r.sealed[:min(have, chunkLen+tagLen)]
	r.plain, err = r.chunks.aead.Open(r.plainBuf[:0], r.chunks.nonce(last), chunk, nil)
	emptyAfterFirst := len(r.plain) == 0 && r.chunks.next > 1
	if err != nil || emptyAfterFirst {
		r.plain, r.err = nil, fmt.Errorf("chunk %d: %w", r.chunks.next-1, ErrForged)
		return
	}
	if !last {
		r.sealed[0], r.sealedLen = r.sealed[chunkLen+tagLen], 1
	}
}
