package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
)

// receive reads a complete response and reports whether the server will close the connection.
func (c *connection) receive(method string) (a response, closes bool, err error) {
	if status, headerLen, length, ok := peekSimpleHeader(c.reader); ok && method != http.MethodHead {
		if length > maxResponseBytes {
			return response{}, false, errTooLong
		}
		if _, err := c.reader.Discard(headerLen); err != nil {
			return response{}, false, err
		}
		c.body = slices.Grow(c.body[:0], length)[:length]
		_, err := io.ReadFull(c.reader, c.body)
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return response{status, c.body}, false, err
	}
	resp, err := http.ReadResponse(c.reader, &http.Request{Method: method})
	if err != nil {
		return response{}, false, err
	}
	body := bytes.NewBuffer(c.body[:0])
	n, err := io.Copy(body, io.LimitReader(resp.Body, maxResponseBytes+1))
	if closeErr := resp.Body.Close(); err == nil {
		err = closeErr
	}
	if err == nil && n > maxResponseBytes {
		err = errTooLong
	}
	c.body = body.Bytes()
	return response{resp.StatusCode, c.body}, resp.Close, err
}

var errTooLong = fmt.Errorf("response exceeds %d bytes", maxResponseBytes)

// peekSimpleHeader parses a fully buffered response header without consuming it, and returns the status
// and the lengths of header and body. It handles the common case: HTTP/1.1, a known body length and no
// Connection header. Otherwise ok is false and the caller must use net/http, which is several times
// slower.
func peekSimpleHeader(r *bufio.Reader) (status, headerLen, length int, ok bool) {
	text, err := r.Peek(r.Buffered())
	if err != nil {
		return 0, 0, 0, false
	}
	end := bytes.Index(text, []byte("\r\n\r\n"))
	const version = "HTTP/1.1 "
	if end < 0 || !bytes.HasPrefix(text, []byte(version)) {
		return 0, 0, 0, false
	}
	headerLen = end + 4
	text = text[:end+2]
	line, rest, _ := bytes.Cut(text[len(version):], []byte("\r\n"))
	codeTooLong := len(line) > 3 && line[3] != ' '
	if len(line) < 3 || codeTooLong {
		return 0, 0, 0, false
	}
	status, ok = parseDigits(line[:3])
	if !ok || status < 200 || status == http.StatusNotModified {
		return 0, 0, 0, false
	}
	length = -1
	for len(rest) > 0 {
		line, rest, _ = bytes.Cut(rest, []byte("\r\n"))
		name, value, found := bytes.Cut(line, []byte(":"))
		if !found || !isHeaderName(name) {
			return 0, 0, 0, false
		}
		switch len(name) { // the length rules out most names cheaply
		case len("Connection"):
			if bytes.EqualFold(name, []byte("Connection")) {
				return 0, 0, 0, false
			}
		case len("Transfer-Encoding"):
			if bytes.EqualFold(name, []byte("Transfer-Encoding")) {
				return 0, 0, 0, false
			}
		case len("Content-Length"):
			if !bytes.EqualFold(name, []byte("Content-Length")) {
				continue
			}
			n, number := parseDigits(bytes.TrimSpace(value))
			if !number || length >= 0 {
				return 0, 0, 0, false
			}
			length = n
		}
	}
	if status == http.StatusNoContent {
		length = max(length, 0)
		return status, headerLen, length, length == 0
	}
	return status, headerLen, length, length >= 0
}

// parseDigits parses an unsigned decimal number of limited length.
func parseDigits(text []byte) (int, bool) {
	const maxDigits = 15
	if len(text) == 0 || len(text) > maxDigits {
		return 0, false
	}
	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
	}
	n, err := strconv.Atoi(string(text))
	return n, err == nil
}

// isHeaderName reports whether text consists of letters, digits and dashes. Other valid characters are
// rare and left to net/http.
func isHeaderName(text []byte) bool {
	for _, c := range text {
		if c != '-' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return len(text) > 0
}
