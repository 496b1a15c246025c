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

// Export writes everything of a cluster as a stream, as it is at one revision: see
// readCluster. The same state gives the same bytes. Each attempt writes to what begin
// returns, which has to be empty; only after the last one, and without an error, is it
// a whole stream.
//
// It holds about 20 bytes for each provider, and some pages of the cluster's answers.
func Export(ctx context.Context, c *client.Client, progress func(string), begin func() (io.Writer, error)) error {
	e := &exporter{start: begin}
	defer e.late.Close() //nolint:errcheck // nobody reads it any more
	if err := readCluster(ctx, c, progress, e); err != nil {
		return err
	}
	return e.end()
}

// exporter is a receiver that writes. Providers that come before their parents wait in
// a spool, as lines.
type exporter struct {
	start func() (io.Writer, error)
	*streamWriter
	order *order
	late  Spool
	lines []span // in late, by number
	buf   []byte // a line of late

	limits []Limit
}

// span is where a line is in a spool.
type span struct {
	at    int64
	bytes int
}

func (e *exporter) begin(of wire.Digest, known Known) error {
	to, err := e.start()
	if err != nil {
		return err
	}
	e.streamWriter = newStreamWriter(to)
	e.order, e.lines = newOrder(of.Providers), nil
	e.late.Empty()
	e.limits = known.Limits
	version := formatVersion
	if known.Second {
		version = formatSecond
	}
	if known.Third {
		version = formatThird
	}
	return e.head(version, atOf(of), customOnly(known.ResourceClasses), customOnly(known.Traits))
}

func (e *exporter) provider(p Provider) error {
	self, parent, err := p.place()
	if err != nil {
		return err
	}
	p.arrange()
	text, err := e.encode(line{Provider: &p})
	if err != nil {
		return err
	}
	e.count.Providers++
	if e.order.waits(self, parent) {
		e.lines = append(e.lines, span{e.late.Len(), len(text)})
		_, err := e.late.Write(text)
		return err
	}
	if err := e.write(text); err != nil {
		return err
	}
	for number := range e.order.follow(self) {
		if err := e.writeLate(e.lines[number]); err != nil {
			return err
		}
	}
	return nil
}

func (e *exporter) writeLate(s span) error {
	e.buf = append(e.buf[:0], make([]byte, s.bytes)...)
	if _, err := e.late.ReadAt(e.buf, s.at); err != nil {
		return fmt.Errorf("reading a temporary file: %w", err)
	}
	return e.write(e.buf)
}

func (e *exporter) consumer(c Consumer) error {
	e.count.Consumers++
	return e.line(line{Consumer: &c})
}

func (e *exporter) end() error {
	if err := e.order.end(); err != nil {
		return err
	}
	for _, l := range e.limits {
		e.count.Limits++
		if err := e.line(line{Limit: &l}); err != nil {
			return err
		}
	}
	return e.foot()
}

// streamWriter writes lines, in the order in which they are given.
type streamWriter struct {
	to    *bufio.Writer
	sum   hash.Hash
	count Footer
	lines int
	buf   bytes.Buffer
	json  *json.Encoder // into buf
}

func newStreamWriter(to io.Writer) *streamWriter {
	w := &streamWriter{to: bufio.NewWriterSize(to, 1<<20), sum: sha256.New()}
	w.json = json.NewEncoder(&w.buf)
	w.json.SetEscapeHTML(false)
	return w
}

// head writes all that comes before the providers. The names are sorted.
func (w *streamWriter) head(version int, at At, classes, traits []string) error {
	lines := []line{{Header: &Header{formatName, version, at}}}
	for _, name := range classes {
		lines = append(lines, line{ResourceClass: &name})
	}
	for _, name := range traits {
		lines = append(lines, line{Trait: &name})
	}
	w.count.ResourceClasses, w.count.Traits = len(classes), len(traits)
	for _, l := range lines {
		if err := w.line(l); err != nil {
			return err
		}
	}
	return nil
}

// foot ends the stream.
func (w *streamWriter) foot() error {
	w.count.SHA256 = hex.EncodeToString(w.sum.Sum(nil))
	if err := w.line(line{Footer: &w.count}); err != nil {
		return err
	}
	return w.to.Flush()
}

func (w *streamWriter) line(l line) error {
	text, err := w.encode(l)
	if err != nil {
		return err
	}
	return w.write(text)
}

// encode returns a line's text, which is good until the next one.
func (w *streamWriter) encode(l line) ([]byte, error) {
	w.buf.Reset()
	if err := w.json.Encode(l); err != nil {
		return nil, err
	}
	if w.lines++; w.buf.Len() > lineBytesMax || w.lines > linesMax {
		return nil, fmt.Errorf("line %d has %d bytes: over the limits of the format, %d bytes and %d lines",
			w.lines, w.buf.Len(), lineBytesMax, linesMax)
	}
	return w.buf.Bytes(), nil
}

func (w *streamWriter) write(text []byte) error {
	_, _ = w.sum.Write(text) // a hash does not fail
	_, err := w.to.Write(text)
	return err
}
