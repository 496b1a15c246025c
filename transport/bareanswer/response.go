package bareanswer

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// bareBadRequest is what net/http writes for a request that it cannot parse. It
// cannot be mistaken for a handler's response, which has a Date header.
const bareBadRequest = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad Request"

// bareHeaders separates the status line from the body in every response that
// net/http generates without a handler: for an oversized header, an unknown
// transfer encoding, and other defects.
const bareHeaders = "\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"

const lengthHeader = "Content-Length"

// withContentLength adds a Content-Length to a bare response, so that the client
// need not wait for the connection to close. It returns false if p is not a bare
// response.
func withContentLength(p []byte) ([]byte, bool) {
	status, body, ok := bytes.Cut(p, []byte(bareHeaders))
	if !ok || !bytes.HasPrefix(status, []byte("HTTP/1.1 ")) || bytes.ContainsRune(status, '\n') {
		return nil, false
	}
	resp := append([]byte(nil), status...)
	resp = append(resp, "\r\n"+lengthHeader+": "+strconv.Itoa(len(body))+bareHeaders...)
	return append(resp, body...), true
}

// handlerResponse returns the handler's response to the recorded request, or nil if
// the bare response should be sent.
func (c *conn) handlerResponse() []byte {
	c.mu.Lock()
	header, complete := c.header, !c.recording
	c.mu.Unlock()
	if !complete {
		return nil
	}
	r := parseInvalidLength(header)
	if r == nil {
		return nil
	}
	r.RemoteAddr = c.RemoteAddr().String()
	if tlsConn, ok := c.Conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
		state := tlsConn.ConnectionState()
		r.TLS = &state
	}
	h := c.answerer(r)
	if h == nil {
		return nil
	}
	rec := &recorder{header: http.Header{}}
	h.ServeHTTP(rec, r)
	rec.WriteHeader(http.StatusOK) // no effect if the handler has set a status
	if rec.header.Get("Date") == "" {
		rec.header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	}
	rec.header.Del(lengthHeader)
	response := http.Response{
		StatusCode: rec.status, ProtoMajor: 1, ProtoMinor: 1, Request: r, Close: true,
		Header: rec.header, ContentLength: int64(rec.body.Len()), Body: io.NopCloser(&rec.body),
	}
	var buf bytes.Buffer
	if err := response.Write(&buf); err != nil {
		return nil // the bare response is also correct
	}
	return buf.Bytes()
}

// parseInvalidLength parses a request header whose only defect is its
// Content-Length. It returns nil for any other header.
func parseInvalidLength(header []byte) *http.Request {
	rest, lengths := stripContentLength(header)
	length := strings.Join(lengths, ", ")
	if _, err := strconv.ParseUint(length, 10, 63); err == nil || lengths == nil {
		return nil
	}
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(rest)))
	if err != nil {
		return nil
	}
	r.ContentLength = -1
	r.TransferEncoding = nil
	r.Body = http.NoBody
	r.Header[lengthHeader] = []string{length}
	return r
}

// stripContentLength returns a request header without its Content-Length fields,
// and the values of those fields.
func stripContentLength(header []byte) (rest string, lengths []string) {
	var b strings.Builder
	removed := false
	for i, line := range strings.SplitAfter(string(header), "\n") {
		name, value, ok := strings.Cut(line, ":")
		switch {
		case i > 0 && removed && (strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")):
			continue // continuation of a removed line
		case i > 0 && ok && strings.EqualFold(name, lengthHeader):
			lengths = append(lengths, strings.TrimSpace(value))
			removed = true
			continue
		}
		removed = false
		b.WriteString(line)
	}
	return b.String(), lengths
}

// recorder is an http.ResponseWriter that buffers the response.
type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (a *recorder) Header() http.Header { return a.header }

func (a *recorder) WriteHeader(status int) {
	if a.status == 0 {
		a.status = status
	}
}

func (a *recorder) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.body.Write(p)
}
