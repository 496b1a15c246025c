package plain

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// A plain request is parsed exactly as net/http parses it. If the two disagreed on
// where a request ends, body data could be mistaken for a separate request.
func FuzzParse(f *testing.F) {
	for _, header := range []string{
		"GET /resource_providers?name=a%20b HTTP/1.1\r\nHost: h:80\r\nAccept: */*\r\n\r\n",
		"PUT /allocations/1 HTTP/1.1\r\nhost: h\r\ncontent-length: 3\r\nX-A: 1\r\nx-a: 2\r\n\r\nabc",
		"POST //a HTTP/1.1\r\nHost: [::1]:80\r\nConnection: keep-alive\r\nContent-Length: 0\r\n\r\n",
		"GET /a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
		"GET /a HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\na",
		"PUT /a HTTP/1.1\r\nHost: h\r\nContent-Length: x\r\n\r\na",
		"GET /a HTTP/1.1\nHost: h\r\nA: b\r\n c\r\n\r\n",
	} {
		f.Add([]byte(header))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		end := bytes.Index(data, []byte("\r\n\r\n"))
		if end < 0 {
			return
		}
		got := parse(t.Context(), data[:end+2])
		if got == nil {
			return
		}
		rest := bufio.NewReaderSize(bytes.NewReader(data), 2*len(data)+16)
		want, err := http.ReadRequest(rest)
		if got.ContentLength == invalidLength {
			if err == nil {
				t.Fatalf("got an invalid length, but net/http reads %d", want.ContentLength)
			}
			return
		}
		if err != nil {
			t.Fatalf("net/http refuses it: %v", err)
		}
		if len(want.TransferEncoding) > 0 {
			t.Fatalf("accepted a request with transfer encoding %q, want it left to net/http", want.TransferEncoding)
		}
		parsed := func(r *http.Request) *http.Request {
			return &http.Request{
				Method: r.Method, RequestURI: r.RequestURI, URL: r.URL, Host: r.Host,
				Proto: r.Proto, Close: r.Close, ContentLength: r.ContentLength, Header: r.Header,
			}
		}
		if diff := cmp.Diff(parsed(want), parsed(got), cmpopts.IgnoreUnexported(http.Request{})); diff != "" {
			t.Fatalf("request (-net/http +got):\n%s", diff)
		}
		body, err := io.ReadAll(io.LimitReader(want.Body, 1<<20))
		left := data[end+4:]
		if whole := int64(len(left)) >= got.ContentLength; whole != (err == nil) || whole && !bytes.Equal(body, left[:got.ContentLength]) {
			t.Fatalf("a body of %d of the %d bytes that follow is read by net/http as %q, %v", got.ContentLength, len(left), body, err)
		}
	})
}
