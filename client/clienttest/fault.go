package clienttest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"

	"github.com/treenode/treenode/transport/wire"
)

// Fault handles a request in place of the store, and may pass it on. A test can define
// its own, for example one that affects only some requests:
//
//	store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
//		if r.Method == http.MethodGet {
//			store.ServeHTTP(w, r)
//			return
//		}
//		clienttest.LostAnswer(store, w, r)
//	})
type Fault func(store http.Handler, w http.ResponseWriter, r *http.Request)

// Next queues faults for the following requests, one fault per request. Each retry by
// the client counts as a request.
func (s *Store) Next(faults ...Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = append(s.next, faults...)
}

// Always applies f to every request that gets no fault from Next. Nil removes it.
func (s *Store) Always(f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.always = f
}

// fault returns the fault for the next request, or nil.
func (s *Store) fault() Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.next) == 0 {
		return s.always
	}
	f := s.next[0]
	s.next = s.next[1:]
	return f
}

// NotApplied fails a request because there is no leader. Nothing is executed, and the
// client knows that.
func NotApplied(store http.Handler, w http.ResponseWriter, r *http.Request) {
	Refuse(wire.CodeNoLeader)(store, w, r)
}

// LostRequest breaks the connection before the store sees the request. Nothing is
// executed, but the client cannot know that.
func LostRequest(http.Handler, http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// LostAnswer executes the request and breaks the connection before the response. The
// change is made, but the client cannot know that.
func LostAnswer(store http.Handler, _ http.ResponseWriter, r *http.Request) {
	store.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

// Refuse responds with a /v1 error that has the given code, and executes nothing.
// Errors that the store produces itself, such as for a claim that does not fit, need
// no fault.
func Refuse(code wire.Code) Fault {
	return func(_ http.Handler, w http.ResponseWriter, r *http.Request) {
		body, err := json.Marshal(wire.ErrorBody{Error: &wire.Error{
			Kind: wire.KindOf(code), Code: code, Message: "failure injected by the test", RequestID: r.Header.Get(wire.HeaderRequestID),
		}})
		if err != nil {
			panic(err) // the body has only strings
		}
		w.Header().Set("Content-Type", "application/json")
		if wire.KindOf(code) == wire.Rejected {
			w.Header().Set(wire.HeaderIndex, "0") // the client tells a rejection by the log from others by this header
		}
		w.WriteHeader(wire.StatusOf(code))
		_, _ = w.Write(body)
	}
}

// Hold blocks the next request. arrived is closed when the store has received it.
// release, which may be called once, lets the store handle it. If the client gives up
// first, nothing is executed.
func (s *Store) Hold() (arrived <-chan struct{}, release func()) {
	received, released := make(chan struct{}), make(chan struct{})
	s.Next(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		// A server notices a closed connection only after the body has been read.
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, wire.BodyBytesMax+1))
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		close(received)
		select {
		case <-released:
			store.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	})
	return received, func() { close(released) }
}
