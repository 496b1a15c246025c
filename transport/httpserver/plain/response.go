package plain

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// maxBufferedBytes is the largest body that is buffered until the handler
	// returns, so that it can be sent with a Content-Length.
	maxBufferedBytes = 2 << 10
	// maxCoalescedBytes is the largest piece of a body that is copied after the
	// header, to send both in one write.
	maxCoalescedBytes = 64 << 10
	// maxIdleBufferBytes is the largest output buffer that an idle connection
	// retains.
	maxIdleBufferBytes = 8 << 10
	// A small response may reuse an earlier write deadline that is short by up to
	// 1/writeSlackDivisor of http.Server.WriteTimeout, which saves setting one each
	// time.
	writeSlackDivisor = 8
)

// framing is how the end of a response body is signaled to the client.
type framing int

const (
	framingUnknown framing = iota
	framingNoBody
	framingLength // Content-Length
	framingChunked
)

// response is the http.ResponseWriter of a connection. It is reused for each
// request.
type response struct {
	c             *conn
	header        http.Header
	start         time.Time
	writeDeadline time.Time // as last set on the connection
	status        int       // 0 before WriteHeader
	framing       framing
	length        int64 // Content-Length, with framingLength
	written       int64 // body bytes that the handler has written
	headerDone    bool  // the header is complete in out, or already sent
	buffered      []byte
	out           []byte // pending output
	closeAfter    bool   // close the connection after this response
	err           error  // first write error

	dateSecond int64 // the Unix time that date was formatted for
	date       []byte
}

// reset prepares the response for the next request.
func (a *response) reset() {
	clear(a.header)
	*a = response{c: a.c, header: a.header, writeDeadline: a.writeDeadline, buffered: a.buffered[:0], out: a.out[:0], dateSecond: a.dateSecond, date: a.date, start: time.Now()}
}

// Header implements http.ResponseWriter.
func (a *response) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *response) WriteHeader(status int) {
	if a.status != 0 || status < http.StatusOK {
		return
	}
	a.status = status
	a.out = append(a.out, "HTTP/1.1 "...)
	a.out = strconv.AppendInt(a.out, int64(status), 10)
	a.out = append(append(append(a.out, ' '), http.StatusText(status)...), "\r\n"...)
	var stack [16]string
	names := stack[:0]
	for name := range a.header {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		a.addHeader(name, a.header[name])
	}
	if a.c.l.isClosed() && !a.closeAfter {
		a.closeAfter = true
		a.out = append(a.out, "Connection: close\r\n"...)
	}
	if a.header["Date"] == nil {
		a.addDate()
	}
	if status == http.StatusNoContent || status == http.StatusNotModified {
		a.framing = framingNoBody
	}
}

func (a *response) addHeader(name string, values []string) {
	for _, value := range values {
		switch name {
		case "Connection":
			a.closeAfter = a.closeAfter || strings.EqualFold(value, "close")
		case "Content-Length":
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil || n < 0 {
				continue // omit an invalid header
			}
			a.framing, a.length = framingLength, n
		case "Transfer-Encoding":
			continue
		}
		if strings.ContainsAny(value, "\r\n") {
			value = strings.NewReplacer("\n", " ", "\r", " ").Replace(value)
		}
		a.out = append(append(a.out, name...), ": "...)
		a.out = append(append(a.out, value...), "\r\n"...)
	}
}

func (a *response) addDate() {
	if now := a.start.Unix(); a.dateSecond != now || a.date == nil {
		a.dateSecond = now
		a.date = append(a.start.UTC().AppendFormat(append(a.date[:0], "Date: "...), http.TimeFormat), "\r\n"...)
	}
	a.out = append(a.out, a.date...)
}

// finishHeader completes the header, given the first bytes of the body and its
// length, which is negative if unknown.
func (a *response) finishHeader(first []byte, length int64) {
	if a.headerDone {
		return
	}
	a.headerDone = true
	if a.framing == framingUnknown {
		a.length = length
		if length < 0 {
			a.framing = framingChunked
			a.out = append(a.out, "Transfer-Encoding: chunked\r\n"...)
		} else {
			a.framing = framingLength
			a.out = append(a.out, "Content-Length: "...)
			a.out = strconv.AppendInt(a.out, length, 10)
			a.out = append(a.out, "\r\n"...)
		}
	}
	if _, hasType := a.header["Content-Type"]; !hasType && len(first) > 0 && a.header["Content-Encoding"] == nil {
		a.out = append(a.out, "Content-Type: "...)
		a.out = append(a.out, http.DetectContentType(first)...)
		a.out = append(a.out, "\r\n"...)
	}
	a.out = append(a.out, "\r\n"...)
}

// Write implements http.ResponseWriter.
func (a *response) Write(p []byte) (int, error) {
	if a.status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	if len(p) == 0 {
		return 0, nil
	}
	a.written += int64(len(p)) // count rejected bytes too, so that the connection is not reused
	switch {
	case a.framing == framingNoBody:
		return 0, http.ErrBodyNotAllowed
	case a.framing == framingLength && a.written > a.length:
		return 0, http.ErrContentLength
	case a.err != nil:
		return 0, a.err
	}
	if len(a.buffered)+len(p) <= maxBufferedBytes {
		a.buffered = append(a.buffered, p...)
		return len(p), nil
	}
	if len(a.buffered) > 0 {
		a.finishHeader(a.buffered, -1)
		a.appendBody(a.buffered)
		a.buffered = a.buffered[:0]
	}
	a.finishHeader(p, -1)
	a.appendBody(p)
	if len(a.out) >= maxIdleBufferBytes {
		a.flush()
	}
	return len(p), a.err
}

// appendBody adds a piece of the body to the pending output. A large piece is
// written directly, after that output.
func (a *response) appendBody(p []byte) {
	if a.framing == framingChunked {
		a.out = append(strconv.AppendInt(a.out, int64(len(p)), 16), "\r\n"...)
	}
	if len(p) > maxCoalescedBytes {
		a.flush()
		a.send(p)
	} else {
		a.out = append(a.out, p...)
	}
	if a.framing == framingChunked {
		a.out = append(a.out, "\r\n"...)
	}
}

func (a *response) flush() {
	a.send(a.out)
	a.out = a.out[:0]
}

func (a *response) send(p []byte) {
	if a.err != nil || len(p) == 0 {
		return
	}
	if timeout := a.c.l.server.WriteTimeout; timeout > 0 {
		due := a.start.Add(timeout)
		earliest := due
		if len(p) <= maxCoalescedBytes {
			earliest = due.Add(-timeout / writeSlackDivisor)
		}
		if a.writeDeadline.Before(earliest) {
			a.writeDeadline = due
			a.err = a.c.SetWriteDeadline(due)
			if a.err != nil {
				return
			}
		}
	}
	_, a.err = a.c.Conn.Write(p)
}

// finish sends the rest of the response, and reports whether the connection can be
// reused.
func (a *response) finish() bool {
	if a.status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	a.finishHeader(a.buffered, int64(len(a.buffered)))
	if len(a.buffered) > 0 {
		a.appendBody(a.buffered)
	}
	if a.framing == framingChunked {
		a.out = append(a.out, "0\r\n\r\n"...)
	}
	a.flush()
	if cap(a.out) > maxIdleBufferBytes {
		a.out = nil
	}
	return a.err == nil && !a.closeAfter && (a.framing != framingLength || a.written == a.length)
}
