package plain

import (
	"context"
	"net/http"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
)

// methods are the methods that a plain request may have.
var methods = map[string]string{
	http.MethodGet: http.MethodGet, http.MethodPut: http.MethodPut, http.MethodPost: http.MethodPost,
	http.MethodDelete: http.MethodDelete, http.MethodPatch: http.MethodPatch,
}

// invalidLength is the ContentLength of a request whose Content-Length is not a number.
const invalidLength = -1

// parse parses a request header without its final empty line. It returns nil if the
// request is not plain; net/http then parses it and reports any error.
func parse(ctx context.Context, header []byte) *http.Request {
	first, rest, _ := strings.Cut(string(header), "\r\n")
	name, line, _ := strings.Cut(first, " ")
	target, version, _ := strings.Cut(line, " ")
	method := methods[name]
	if method == "" || version != "HTTP/1.1" || !strings.HasPrefix(target, "/") {
		return nil
	}
	target = strings.Clone(target) // so that retaining the URL does not retain the whole header
	u, err := url.ParseRequestURI(target)
	if err != nil {
		return nil
	}
	r := (&http.Request{
		Method: method, URL: u, RequestURI: target, Proto: version, ProtoMajor: 1, ProtoMinor: 1,
	}).WithContext(ctx)
	if !readHeaders(r, rest) {
		return nil
	}
	return r
}

// readHeaders parses the header fields into r, and reports whether all are plain.
func readHeaders(r *http.Request, s string) bool {
	count := strings.Count(s, "\n")
	r.Header = make(http.Header, count)
	values := make([]string, count) // one backing array for all fields, since most have one value
	for s != "" {
		var line string
		line, s, _ = strings.Cut(s, "\r\n")
		name, value, found := strings.Cut(line, ":")
		if !found || !isHeaderName(name) || !isHeaderValue(value) {
			return false
		}
		name, value = textproto.CanonicalMIMEHeaderKey(name), textproto.TrimString(value)
		switch name {
		case "Host":
			if r.Host != "" || !isHost(value) {
				return false
			}
			r.Host = value
			continue
		case "Content-Length":
			n, err := strconv.ParseUint(value, 10, 31)
			if n > maxBodyBytes || r.Header[name] != nil { // n is the maximum if the number is out of range
				return false
			}
			r.ContentLength = int64(n) // parsed as 31 bits
			if err != nil {
				r.ContentLength = invalidLength
			}
		case "Connection":
			r.Close = r.Close || !strings.EqualFold(value, "keep-alive")
		case "Transfer-Encoding", "Trailer", "Expect", "Upgrade", "Pragma", "Http2-Settings":
			return false
		}
		if before := r.Header[name]; before != nil {
			r.Header[name] = append(before, value)
			continue
		}
		values[0] = value
		r.Header[name], values = values[:1:1], values[1:]
	}
	return r.Host != "" && (!r.Close || r.ContentLength == invalidLength)
}

// isHeaderName, isHeaderValue and isHost are stricter than HTTP; net/http handles
// whatever they reject.
func isHeaderName(s string) bool {
	for i := range len(s) {
		if c := s[i]; c != '-' && c != '_' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return s != ""
}

func isHeaderValue(s string) bool {
	for i := range len(s) {
		c := s[i]
		isControl := c < ' ' && c != '\t'
		if isControl || c >= 0x7f {
			return false
		}
	}
	return true
}

func isHost(s string) bool {
	for i := range len(s) {
		if c := s[i]; c != '-' && c != '.' && c != ':' && c != '[' && c != ']' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return s != ""
}
