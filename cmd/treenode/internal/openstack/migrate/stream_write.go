package migrate

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"io"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// Export writes an entire cluster as a stream, at one revision; see readCluster.
// The same state always produces the same bytes. Each attempt calls begin, which
// must return an empty destination. The stream is complete only if Export returns
// nil.
//
// Export holds about 20 bytes per provider in memory, plus a few pages of
// responses.
func Export(ctx context.Context, c *client.Client, progress func(string), begin func() (io.Writer, error)) error {
	e := &exporter{start: begin}
	defer e.deferred.Close() //nolint:errcheck // the spool is no longer needed
	if err := readCluster(ctx, c, progress, e, formatVersion); err != nil {
		return err
	}
	return e.finish()
}

// exporter is a sink that writes the stream. It spools the lines of providers that
// arrive before their parents.
type exporter struct {
	start func() (io.Writer, error)
	*streamWriter
	order    *topoSorter
	deferred Spool
	lines    []span // positions in deferred, by topoSorter index
	buf      []byte // reused to read a deferred line

	limits     []Limit
	userLimits []UserLimit
}

// span is the position of a line in a spool.
type span struct {
	offset int64
	bytes  int
}

func (e *exporter) begin(digest wire.Digest, known Known) error {
	to, err := e.start()
	if err != nil {
		return err
	}
	e.streamWriter = newStreamWriter(to)
	e.order, e.lines = newTopoSorter(digest.Providers), nil
	e.deferred.Empty()
	e.limits, e.userLimits = known.Limits, known.UserLimits
	header := Header{formatName, known.Version, atOf(digest), known.AggregateNames, digest.PoolsClosed}
	return e.writeHeader(header, customOnly(known.ResourceClasses), customOnly(known.Traits))
}

func (e *exporter) provider(p Provider) error {
	self, parent, err := p.parseUUIDs()
	if err != nil {
		return err
	}
	p.normalize()
	text, err := e.encode(line{Provider: &p})
	if err != nil {
		return err
	}
	e.count.Providers++
	if e.order.deferIfOrphan(self, parent) {
		e.lines = append(e.lines, span{e.deferred.Len(), len(text)})
		_, err := e.deferred.Write(text)
		return err
	}
	if err := e.write(text); err != nil {
		return err
	}
	for index := range e.order.place(self) {
		if err := e.writeDeferred(e.lines[index]); err != nil {
			return err
		}
	}
	return nil
}

func (e *exporter) writeDeferred(s span) error {
	e.buf = append(e.buf[:0], make([]byte, s.bytes)...)
	if _, err := e.deferred.ReadAt(e.buf, s.offset); err != nil {
		return fmt.Errorf("reading a temporary file: %w", err)
	}
	return e.write(e.buf)
}

func (e *exporter) consumer(c Consumer) error {
	e.count.Consumers++
	return e.writeLine(line{Consumer: &c})
}

func (e *exporter) finish() error {
	if err := e.order.finish(); err != nil {
		return err
	}
	for _, l := range e.limits {
		e.count.Limits++
		if err := e.writeLine(line{Limit: &l}); err != nil {
			return err
		}
	}
	for _, l := range e.userLimits {
		e.count.UserLimits++
		if err := e.writeLine(line{UserLimit: &l}); err != nil {
			return err
		}
	}
	return e.writeFooter()
}

// streamWriter writes lines in the order given.
type streamWriter struct {
	dst   *bufio.Writer
	sum   hash.Hash
	count Footer
	lines int
	buf   bytes.Buffer
	json  *json.Encoder // writes to buf
}

func newStreamWriter(to io.Writer) *streamWriter {
	w := &streamWriter{dst: bufio.NewWriterSize(to, 1<<20), sum: sha256.New()}
	w.json = json.NewEncoder(&w.buf)
	w.json.SetEscapeHTML(false)
	return w
}

// writeHeader writes the header, classes and traits. The names must be sorted.
func (w *streamWriter) writeHeader(header Header, classes, traits []string) error {
	lines := []line{{Header: &header}}
	for _, name := range classes {
		lines = append(lines, line{ResourceClass: &name})
	}
	for _, name := range traits {
		lines = append(lines, line{Trait: &name})
	}
	w.count.ResourceClasses, w.count.Traits = len(classes), len(traits)
	for _, l := range lines {
		if err := w.writeLine(l); err != nil {
			return err
		}
	}
	return nil
}

// writeFooter ends the stream and flushes it.
func (w *streamWriter) writeFooter() error {
	w.count.SHA256 = hex.EncodeToString(w.sum.Sum(nil))
	if err := w.writeLine(line{Footer: &w.count}); err != nil {
		return err
	}
	return w.dst.Flush()
}

func (w *streamWriter) writeLine(l line) error {
	text, err := w.encode(l)
	if err != nil {
		return err
	}
	return w.write(text)
}

// encode returns the encoded line, which is valid until the next call.
func (w *streamWriter) encode(l line) ([]byte, error) {
	w.buf.Reset()
	if err := w.json.Encode(l); err != nil {
		return nil, err
	}
	if w.lines++; w.buf.Len() > maxLineBytes || w.lines > maxLines {
		return nil, fmt.Errorf("line %d has %d bytes, but an export can have at most %d bytes per line and %d lines",
			w.lines, w.buf.Len(), maxLineBytes, maxLines)
	}
	return w.buf.Bytes(), nil
}

func (w *streamWriter) write(text []byte) error {
	_, _ = w.sum.Write(text) // writing to a hash cannot fail
	_, err := w.dst.Write(text)
	return err
}
