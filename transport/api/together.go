package api

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

func togetherRoutes() []route {
	return []route{{
		method: http.MethodPost, path: "/v1/together", many: true,
		body: wire.Together{}, answer: wire.TogetherAnswers{}, serve: (*call).together,
	}}
}

// together serves a batch. Each call follows the rules of its own route and has its own request
// ID; the calls share only the caller's identity.
func (c *call) together() (answer, error) {
	if !slices.ContainsFunc(c.s.joining, func(rule string) bool { return c.s.policy.Allows(rule, c.out.identity, "") }) {
		return answer{}, forbidden(policy.ReadProviders)
	}
	var given wire.Together
	if err := c.decode(&given); err != nil {
		return answer{}, err
	}
	switch n := len(given.Calls); {
	case n == 0:
		return answer{}, reject(wire.CodeInvalid, "calls", "at least one call is needed")
	case n > wire.TogetherMax:
		return answer{}, reject(wire.CodeTooLarge, "calls", "%d calls are more than %d", n, wire.TogetherMax)
	}
	answers := make([]partAnswer, len(given.Calls))
	var all sync.WaitGroup
	var company cluster.Company
	begin := make([]func(), len(given.Calls)) // register all calls before the first one starts
	for i := range given.Calls {
		ctx, missed := c.r.Context(), func() {}
		if given.Calls[i].Method != http.MethodGet {
			ctx, missed = company.With(ctx)
		}
		begin[i] = func() {
			defer all.Done()
			defer missed()
			c.part(ctx, &given.Calls[i], i > 0, &answers[i])
		}
	}
	all.Add(len(given.Calls))
	for _, f := range begin {
		c.s.crew.run(f)
	}
	all.Wait()
	text := append(make([]byte, 0, len(c.bodyBytes)), `{"answers":[`...)
	for i := range answers {
		if i > 0 {
			text = append(text, ',')
		}
		text = answers[i].append(text)
	}
	return answer{text: append(text, "]}\n"...)}, nil
}

// part serves one call of a batch. The batch itself counts as the first call, so only further
// calls are authenticated and counted again.
func (c *call) part(ctx context.Context, given *wire.TogetherCall, further bool, into *partAnswer) {
	out := &response{
		ResponseWriter: into, gone: c.out.gone, byProxy: c.out.byProxy, take: c.out.take, identity: c.out.identity, together: true,
	}
	defer func() {
		if recover() != nil { // already logged; discard the partial response
			*into = partAnswer{status: http.StatusInternalServerError}
		}
	}()
	at, err := url.ParseRequestURI(given.Path)
	if err != nil || !strings.HasPrefix(given.Path, "/v1/") {
		c.s.fail(out, reject(wire.CodeInvalid, "path", "a path below /v1 is needed, with its query, not %q", excerpt(given.Path)))
		return
	}
	if given.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.s.patience(strconv.FormatUint(given.Timeout, 10)))
		defer cancel()
	}
	r := (&http.Request{
		Method: given.Method, URL: at, Host: c.r.Host, RemoteAddr: c.r.RemoteAddr,
		Proto: c.r.Proto, ProtoMajor: c.r.ProtoMajor, ProtoMinor: c.r.ProtoMinor,
		Body: &part{http.NoBody, given}, ContentLength: int64(len(given.Body)),
	}).WithContext(ctx)
	if global := c.r.Header[headerGlobalRequest]; global != nil {
		r.Header = http.Header{headerGlobalRequest: global}
	}
	c.s.answer(out, r, func() *wire.Error {
		if !further {
			return nil
		}
		id, err := c.s.auth.Authenticate(c.r)
		if err != nil {
			return unidentified(err, out.Header())
		}
		out.identity = id
		return nil
	})
}

// headerGlobalRequest is read by package origin.
const headerGlobalRequest = "X-Openstack-Request-Id"

// part replaces the request body of a batched call and is never read. The call's JSON was
// checked with the batch, and the call has no headers of its own.
type part struct {
	io.ReadCloser
	given *wire.TogetherCall
}

// among returns the batched call that c serves, or nil if the request is not part of a batch.
func (c *call) among() *wire.TogetherCall {
	if p, ok := c.r.Body.(*part); ok {
		return p.given
	}
	return nil
}

// partAnswer is the http.ResponseWriter of a batched call.
type partAnswer struct {
	header http.Header // allocated on first use
	status int
	body   []byte
}

// Header implements http.ResponseWriter.
func (a *partAnswer) Header() http.Header {
	if a.header == nil {
		a.header = http.Header{}
	}
	return a.header
}

// WriteHeader implements http.ResponseWriter.
func (a *partAnswer) WriteHeader(status int) { a.status = status }

// Write implements http.ResponseWriter.
func (a *partAnswer) Write(b []byte) (int, error) {
	a.body = append(a.body, b...)
	return len(b), nil
}

// append appends the response as a wire.TogetherAnswer.
func (a *partAnswer) append(text []byte) []byte {
	text = strconv.AppendInt(append(text, `{"status":`...), int64(a.status), 10)
	if after := a.header.Get("Retry-After"); after != "" {
		text = append(append(text, `,"retry_after":`...), after...) // a number
	}
	text = append(text, `,"body":`...)
	if len(a.body) == 0 {
		return append(text, "null}"...)
	}
	return append(append(text, bytes.TrimRight(a.body, "\n")...), '}')
}
