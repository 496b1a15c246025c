package plain

import (
	"context"
	"net/http"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
)

// methods are those of plain requests.
var methods = map[string]string{
	http.MethodGet: http.MethodGet, http.MethodPut: http.MethodPut, http.MethodPost: http.MethodPost,
	http.MethodDelete: http.MethodDelete, http.MethodPatch: http.MethodPatch,
}

// parse reads a head without the empty line at its end. It returns nil for one that is
// not plain: whoever knows more has to read it, and say what is wrong with it.
func parse(ctx context.Context, head []byte) *http.Request {
	first, rest, _ := strings.Cut(string(head), "\r\n")
	name, line, _ := strings.Cut(first, " ")
	target, version, _ := strings.Cut(line, " ")
	method := methods[name]
	if method == "" || version != "HTTP/1.1" || !strings.HasPrefix(target, "/") {
		return nil
	}
	target = strings.Clone(target) // what is kept of it must not keep the whole head
	at, err := url.ParseRequestURI(target)
	if err != nil {
		return nil
	}
	r := (&http.Request{
		Method: method, URL: at, RequestURI: target, Proto: version, ProtoMajor: 1, ProtoMinor: 1,
	}).WithContext(ctx)
	if !readHeaders(r, rest) {
		return nil
	}
	return r
}

// readHeaders reports whether all headers are plain.
func readHeaders(r *http.Request, text string) bool {
	count := strings.Count(text, "\n")
	r.Header = make(http.Header, count)
	values := make([]string, count) // of all headers, as most have one
	for text != "" {
		var line string
		line, text, _ = strings.Cut(text, "\r\n")
		name, value, found := strings.Cut(line, ":")
		if !found || !isName(name) || !isValue(value) {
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
			if err != nil || n > bodyBytesMax || r.Header[name] != nil {
				return false
			}
			r.ContentLength = int64(n) // it has 31 bits
		case "Connection":
			if !strings.EqualFold(value, "keep-alive") {
				return false
			}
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
	return r.Host != ""
}

// isName and the others are stricter than HTTP: what they refuse is left to net/http.
func isName(text string) bool {
	for i := range len(text) {
		if c := text[i]; c != '-' && c != '_' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return text != ""
}

func isValue(text string) bool {
	for i := range len(text) {
		if c := text[i]; c < ' ' && c != '\t' || c >= 0x7f {
			return false
		}
	}
	return true
}

func isHost(text string) bool {
	for i := range len(text) {
		if c := text[i]; c != '-' && c != '.' && c != ':' && c != '[' && c != ']' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return text != ""
}
