package client

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/segmentio/encoding/json"

	"github.com/treenode/treenode/transport/wire"
)

// decode reads an answer's body. encoding/json would need a quarter of the time that the client
// spends on a read.
func decode(text []byte, into any) error { return json.Unmarshal(text, into) }

// reply is a whole answer.
type reply struct {
	told
	body []byte
}

// told is what the head of an answer says.
type told struct {
	status          int
	index           uint64 // 0 for none
	leader, cluster string
	retryAfter      string
}

func toldBy(r *http.Response) told {
	index, _ := strconv.ParseUint(r.Header.Get(wire.HeaderIndex), 10, 64) // none is 0
	return told{
		status: r.StatusCode, index: index, leader: r.Header.Get(wire.HeaderLeader), cluster: r.Header.Get(wire.HeaderCluster),
		retryAfter: r.Header.Get("Retry-After"),
	}
}

// wholeMax is up to how many bytes an answer is read at once.
const wholeMax = 64 << 10

// answer reads an answer from a connection. Stays is whether the connection can be used on.
func (l *link) answer(r request, going func()) (got reply, stays bool, err error) {
	head, length, ok := l.brief()
	if !ok {
		return l.anyAnswer(r, going, hintsMax)
	}
	l.last, got.told = head, head
	if length > wholeMax {
		got.body, err = readAnswer(io.LimitReader(l.reader, int64(length)), int64(length), going)
		if err == nil && len(got.body) < length {
			err = io.ErrUnexpectedEOF
		}
		return got, true, err
	}
	got.body = make([]byte, length)
	_, err = io.ReadFull(l.reader, got.body)
	return got, true, err
}

// hintsMax is how many answers of the kind "more is to come" may be before one.
const hintsMax = 5

// anyAnswer reads an answer of any form that HTTP knows.
func (l *link) anyAnswer(r request, going func(), hints int) (got reply, stays bool, err error) {
	resp, err := http.ReadResponse(l.reader, &http.Request{Method: r.method})
	if err != nil {
		return got, false, err
	}
	defer resp.Body.Close() //nolint:errcheck // all that is wanted of it was read
	if resp.StatusCode < http.StatusOK && hints > 0 {
		return l.anyAnswer(r, going, hints-1)
	}
	got.told = toldBy(resp)
	got.body, err = readAnswer(resp.Body, resp.ContentLength, going)
	return got, !resp.Close && resp.StatusCode >= http.StatusOK, err
}

// brief reads the head of an answer such as nodes give. Of any other it reads nothing, and ok is
// false.
func (l *link) brief() (head told, length int, ok bool) {
	head, begin, length, ok := l.glance()
	if !ok {
		return head, 0, false
	}
	_, err := l.reader.Discard(begin)
	return head, length, err == nil
}

// glance looks at the head of an answer such as nodes give: in HTTP/1.1, with a length, and all of
// it there. It reads nothing. The body begins at begin.
func (l *link) glance() (head told, begin, length int, ok bool) {
	all, _ := l.reader.Peek(l.reader.Buffered()) // so much is there
	end := bytes.Index(all, []byte("\r\n\r\n"))
	const status = len("HTTP/1.1 200")
	if end < status || string(all[:status-3]) != "HTTP/1.1 " {
		return head, 0, 0, false
	}
	length = -1
	var err error
	if head.status, err = strconv.Atoi(string(all[status-3 : status])); err != nil || head.status < http.StatusOK {
		return head, 0, 0, false
	}
	_, lines, _ := bytes.Cut(all[:end], []byte("\r\n"))
	for len(lines) > 0 {
		var line []byte
		line, lines, _ = bytes.Cut(lines, []byte("\r\n"))
		name, value, _ := bytes.Cut(line, []byte(": "))
		switch string(name) {
		case "Content-Length":
			if n, err := strconv.Atoi(string(value)); err == nil && n >= 0 && length < 0 {
				length = n
				continue
			}
			return head, 0, 0, false
		case wire.HeaderIndex:
			head.index, _ = strconv.ParseUint(string(value), 10, 64) // none is 0
		case wire.HeaderLeader:
			head.leader = reuse(l.last.leader, value)
		case wire.HeaderCluster:
			head.cluster = reuse(l.last.cluster, value)
		case "Cache-Control", "Content-Type", "Date", "Location", "X-Content-Type-Options", wire.HeaderRequestID:
		default: // it may be of those above, written otherwise, or say more about the connection
			return head, 0, 0, false
		}
	}
	if length < 0 || head.status == http.StatusNoContent || head.status == http.StatusNotModified {
		return head, 0, 0, false
	}
	return head, end + len("\r\n\r\n"), length, true
}

// reuse is the text as a string: the former one where it did not change.
func reuse(former string, text []byte) string {
	if former == string(text) {
		return former
	}
	return string(text)
}

var errAnswerTooLarge = fmt.Errorf("the answer is larger than %d bytes", answerBytesMax)

// readAnswer reads a whole body, calling progress as it comes. The length is what was
// said of it, negative where nothing was: a page of a list has megabytes, which should
// not be copied each time that there is no room for the rest.
func readAnswer(body io.Reader, length int64, progress func()) ([]byte, error) {
	if length > answerBytesMax {
		return nil, errAnswerTooLarge
	}
	from := io.LimitReader(progressReader{body, progress}, answerBytesMax+1)
	if length < 0 {
		length = unknownBytes
	}
	b := make([]byte, 0, length+1) // the byte behind it shows the end
	for {
		n, err := from.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		switch {
		case len(b) > answerBytesMax:
			return nil, errAnswerTooLarge
		case err == io.EOF:
			return b, nil
		case err != nil:
			return nil, err
		case len(b) == cap(b):
			b = append(make([]byte, 0, min(2*len(b), answerBytesMax+1)), b...)
		}
	}
}

// unknownBytes is how much room an answer of unknown length gets at first.
const unknownBytes = 4 << 10

type progressReader struct {
	r        io.Reader
	progress func()
}

func (p progressReader) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	if n > 0 {
		p.progress()
	}
	return n, err
}

// observeAnswer remembers the index that an answer shows, from its head or its body.
func (c *Client) observeAnswer(index uint64, answer any) {
	c.observe(index)
	switch a := answer.(type) {
	case *wire.Result:
		c.observe(a.Index)
	case *wire.Providers:
		c.observe(a.Index)
	case *wire.ProviderAnswer:
		c.observe(a.Index)
	case *wire.Consumers:
		c.observe(a.Index)
	case *wire.InventoriesAnswer:
		c.observe(a.Index)
	case *wire.TraitsAnswer:
		c.observe(a.Index)
	case *wire.AggregatesAnswer:
		c.observe(a.Index)
	case *wire.ResourcesAnswer:
		c.observe(a.Index)
	case *wire.ConsumerAnswer:
		c.observe(a.Index)
	case *wire.Names:
		c.observe(a.Index)
	case *wire.ChangedAnswer:
		c.observe(a.Index)
	case *wire.SharingAnswer:
		c.observe(a.Index)
	case *wire.Digest:
		c.observe(a.Index)
	}
}
