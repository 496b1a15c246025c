package plain

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// heldBytes is up to which length an answer is held until its handler is done, so that
	// its length is known.
	heldBytes = 2 << 10
	// joinedBytes is up to which length a part of an answer is copied behind the head, to
	// have both in one write.
	joinedBytes = 64 << 10
	// outBytesKept is the memory for answers that an idle connection keeps.
	outBytesKept = 8 << 10
	// writeSlack is the part of http.Server.WriteTimeout that a small answer may lack, so
	// that one deadline is good for many.
	writeSlack = 8
)

// framing is how a client knows where an answer ends.
type framing int

const (
	undecided framing = iota
	bodiless
	counted // by its length
	chunked
)

// answer is the http.ResponseWriter of a connection, for one request after the other.
type answer struct {
	c      *conn
	header http.Header
	began  time.Time
	until  time.Time // the deadline for writing
	status int       // 0 before WriteHeader
	framed framing
	length int64 // of a body that is counted
	body   int64 // written by the handler
	headed bool  // the head is in out, or sent
	held   []byte
	out    []byte // to be written to the connection
	last   bool   // the connection ends with this answer
	err    error  // of writing

	second int64 // that date is of
	date   []byte
}

// begin makes the answer that to another request.
func (a *answer) begin() {
	clear(a.header)
	*a = answer{c: a.c, header: a.header, until: a.until, held: a.held[:0], out: a.out[:0], second: a.second, date: a.date, began: time.Now()}
}

// Header implements http.ResponseWriter.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *answer) WriteHeader(status int) {
	if a.status != 0 || status < http.StatusOK {
		return
	}
	a.status = status
	a.out = append(a.out, "HTTP/1.1 "...)
	a.out = strconv.AppendInt(a.out, int64(status), 10)
	a.out = append(append(append(a.out, ' '), http.StatusText(status)...), "\r\n"...)
	var few [16]string
	names := few[:0]
	for name := range a.header {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		a.addHeader(name, a.header[name])
	}
	if a.c.l.isClosed() && !a.last {
		a.last = true
		a.out = append(a.out, "Connection: close\r\n"...)
	}
	if a.header["Date"] == nil {
		a.addDate()
	}
	if status == http.StatusNoContent || status == http.StatusNotModified {
		a.framed = bodiless
	}
}

func (a *answer) addHeader(name string, values []string) {
	for _, value := range values {
		switch name {
		case "Connection":
			a.last = a.last || strings.EqualFold(value, "close")
		case "Content-Length":
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil || n < 0 {
				continue // as if it were not there
			}
			a.framed, a.length = counted, n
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

func (a *answer) addDate() {
	if now := a.began.Unix(); a.second != now || a.date == nil {
		a.second = now
		a.date = append(a.began.UTC().AppendFormat(append(a.date[:0], "Date: "...), http.TimeFormat), "\r\n"...)
	}
	a.out = append(a.out, a.date...)
}

// endHead ends the head, once the first bytes of the body are known, and how long it is
// or that this is not known yet.
func (a *answer) endHead(first []byte, length int64) {
	if a.headed {
		return
	}
	a.headed = true
	if a.framed == undecided {
		if a.framed, a.length = counted, length; length < 0 {
			a.framed = chunked
			a.out = append(a.out, "Transfer-Encoding: chunked\r\n"...)
		} else {
			a.out = append(strconv.AppendInt(append(a.out, "Content-Length: "...), length, 10), "\r\n"...)
		}
	}
	if _, typed := a.header["Content-Type"]; !typed && len(first) > 0 && a.header["Content-Encoding"] == nil {
		a.out = append(append(append(a.out, "Content-Type: "...), http.DetectContentType(first)...), "\r\n"...)
	}
	a.out = append(a.out, "\r\n"...)
}

// Write implements http.ResponseWriter.
func (a *answer) Write(p []byte) (int, error) {
	if a.status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	if len(p) == 0 {
		return 0, nil
	}
	a.body += int64(len(p)) // also what is refused, so that no answer follows this one
	switch {
	case a.framed == bodiless:
		return 0, http.ErrBodyNotAllowed
	case a.framed == counted && a.body > a.length:
		return 0, http.ErrContentLength
	case a.err != nil:
		return 0, a.err
	}
	if len(a.held)+len(p) <= heldBytes {
		a.held = append(a.held, p...)
		return len(p), nil
	}
	if len(a.held) > 0 {
		a.endHead(a.held, -1)
		a.add(a.held)
		a.held = a.held[:0]
	}
	a.endHead(p, -1)
	a.add(p)
	if len(a.out) >= outBytesKept {
		a.flush()
	}
	return len(p), a.err
}

// add puts a piece of the body behind what is to be written, or writes both where it is
// long.
func (a *answer) add(p []byte) {
	if a.framed == chunked {
		a.out = append(strconv.AppendInt(a.out, int64(len(p)), 16), "\r\n"...)
	}
	if len(p) > joinedBytes {
		a.flush()
		a.send(p)
	} else {
		a.out = append(a.out, p...)
	}
	if a.framed == chunked {
		a.out = append(a.out, "\r\n"...)
	}
}

func (a *answer) flush() {
	a.send(a.out)
	a.out = a.out[:0]
}

func (a *answer) send(p []byte) {
	if a.err != nil || len(p) == 0 {
		return
	}
	if most := a.c.l.server.WriteTimeout; most > 0 {
		due := a.began.Add(most)
		least := due
		if len(p) <= joinedBytes {
			least = due.Add(-most / writeSlack)
		}
		if a.until.Before(least) {
			a.until = due
			if a.err = a.c.SetWriteDeadline(due); a.err != nil {
				return
			}
		}
	}
	_, a.err = a.c.Conn.Write(p)
}

// end sends what is left, and reports whether another answer may follow.
func (a *answer) end() bool {
	if a.status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	a.endHead(a.held, int64(len(a.held)))
	if len(a.held) > 0 {
		a.add(a.held)
	}
	if a.framed == chunked {
		a.out = append(a.out, "0\r\n\r\n"...)
	}
	a.flush()
	if cap(a.out) > outBytesKept {
		a.out = nil
	}
	return a.err == nil && !a.last && (a.framed != counted || a.body == a.length)
}
