package placement

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// gzipPool uses the fastest level, because a data center's network is fast and
// searches need the CPU.
var gzipPool = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return w
}}

// gzipWriterBytes is the approximate memory of one gzip.Writer.
const gzipWriterBytes = 1 << 20

// compressed returns the body to send, compressed if appropriate, and sets the
// matching headers. Most clients of this API accept gzip only by default, so it is
// used only for large bodies, and only if the operator enabled it.
func (c *call) compressed(body []byte) []byte {
	if c.config.CompressFrom <= 0 {
		return body
	}
	c.vary = append(c.vary, "Accept-Encoding")
	if len(body) < c.config.CompressFrom || !acceptsGzip(c.r.Header) {
		return body
	}
	w, ok := gzipPool.Get().(*gzip.Writer)
	if !ok {
		return body
	}
	defer gzipPool.Put(w)
	var out bytes.Buffer
	w.Reset(&out)
	if _, err := w.Write(body); err != nil {
		return body
	}
	if err := w.Close(); err != nil {
		return body
	}
	c.w.Header().Set("Content-Encoding", "gzip")
	return out.Bytes()
}

// acceptsGzip reports whether Accept-Encoding lists gzip or * with a non-zero
// weight.
func acceptsGzip(h http.Header) bool {
	accepted := false
	for entry := range strings.SplitSeq(strings.Join(h.Values("Accept-Encoding"), ","), ",") {
		name, parameters, _ := strings.Cut(entry, ";")
		q := 1.0
		if _, text, ok := strings.Cut(strings.ReplaceAll(parameters, " ", ""), "q="); ok {
			var err error
			if q, err = strconv.ParseFloat(text, 64); err != nil {
				continue
			}
		}
		switch strings.ToLower(strings.TrimSpace(name)) {
		case "gzip", "x-gzip":
			return q > 0
		case "*":
			accepted = q > 0
		}
	}
	return accepted
}
