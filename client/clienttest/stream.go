package clienttest

import (
	"cmp"
	"context"
	"io"
	"net/http"
)

// stream serves a watch without a network. It returns as soon as the response has begun.
func (s *Store) stream(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(r.Context())
	body, pipe := io.Pipe()
	context.AfterFunc(ctx, func() { _ = pipe.CloseWithError(ctx.Err()) }) // it always returns nil
	w := &streamWriter{header: http.Header{}, pipe: pipe, begun: make(chan *http.Response, 1)}
	go func() {
		defer cancel()
		defer close(w.begun)
		if s.aborts(w, r.WithContext(ctx)) {
			_ = pipe.CloseWithError(io.ErrUnexpectedEOF)
			return
		}
		w.WriteHeader(http.StatusOK)
		_ = pipe.Close()
	}()
	resp, ok := <-w.begun
	if !ok {
		return nil, cmp.Or(r.Context().Err(), io.ErrUnexpectedEOF)
	}
	resp.Request, resp.Body = r, streamBody{body, cancel}
	return resp, nil
}

// streamWriter passes a response on while it is written.
type streamWriter struct {
	header      http.Header
	pipe        *io.PipeWriter
	begun       chan *http.Response
	wroteHeader bool
}

func (w *streamWriter) Header() http.Header { return w.header }

func (w *streamWriter) WriteHeader(status int) {
	if !w.wroteHeader {
		w.wroteHeader = true
		w.begun <- &http.Response{StatusCode: status, Header: w.header.Clone(), ContentLength: -1}
	}
}

func (w *streamWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.pipe.Write(b)
}

// streamBody ends the request when it is closed.
type streamBody struct {
	io.Reader
	cancel context.CancelFunc
}

func (b streamBody) Close() error {
	b.cancel()
	return nil
}
