package api

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/underway"
	"github.com/treenode/treenode/transport/wire"
)

// call holds the state of one request while its handler runs.
type call struct {
	s              *server
	r              *http.Request
	out            *responseWriter
	route          *route
	query          url.Values
	placementQuery string // for routes with rawQuery: the query without the consistency parameters
	bodyBytes      []byte
	bodyChecked    bool          // the body is well-formed
	requestID      tree.UUID     // set for mutations
	action         string        // the policy action that allowed the request
	releaseBody    func()        // releases the memory reserved for a large body; otherwise nil
	early          earlyOperator // set by adoptJobs
}

// serve parses the request ID, query and body, and runs the route's handler.
func (c *call) serve(r route) (response, error) {
	once := r.repeated != nil && (c.r.Header.Values(wire.HeaderRequestID) != nil || c.caller().Stored())
	if r.mutates || once {
		if err := c.parseRequestID(); err != nil {
			return response{}, err
		}
	}
	if err := c.parseQuery(r); err != nil {
		return response{}, err
	}
	if err := c.loadBody(r); err != nil {
		return response{}, err
	}
	if err := c.awaitClusterID(); err != nil {
		return response{}, err
	}
	if err := c.refreshIdentity(c.route); err != nil {
		return response{}, err
	}
	if once {
		return c.serveOnce(r)
	}
	return r.serve(c)
}

// parseQuery parses the query and rejects parameters that the route does not define. Otherwise a
// misspelled filter would silently match everything.
func (c *call) parseQuery(r route) error {
	rawQuery := c.r.URL.RawQuery
	if r.rawQuery {
		rawQuery, c.placementQuery = splitReadParams(rawQuery)
	}
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return reject(wire.CodeInvalid, "", "the query string is malformed: %v", err)
	}
	known := r.parameters()
	for name, values := range query {
		switch {
		case !slices.Contains(known, name):
			return reject(wire.CodeInvalid, excerpt(name), "%s %s has no query parameter %q", r.method, r.path, excerpt(name))
		case len(values) > 1 && !slices.Contains(repeatableParams, name):
			return reject(wire.CodeInvalid, name, "the query parameter is given %d times; give it only once", len(values))
		case slices.Contains(values, ""):
			return reject(wire.CodeInvalid, name, "the query parameter has no value")
		}
	}
	c.query = query
	return nil
}

// splitReadParams splits a raw query into the consistency parameters and the rest.
func splitReadParams(query string) (readParams, others string) {
	var parts [2][]string
	for pair := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(pair, "=")
		i := 1
		if name == wire.ParamConsistency || name == wire.ParamIndex {
			i = 0
		}
		parts[i] = append(parts[i], pair)
	}
	return strings.Join(parts[0], "&"), strings.Join(parts[1], "&")
}

// boolParam reads a query parameter that is true or false.
func (c *call) boolParam(name string) (bool, error) {
	switch c.query.Get(name) {
	case "", "false":
		return false, nil
	case "true":
		return true, nil
	}
	return false, reject(wire.CodeInvalid, name, "the value must be true or false, not %q", excerpt(c.query.Get(name)))
}

// defaultPageSize applies if the request has no limit parameter.
const defaultPageSize = 1000

// limitParam parses the query parameter limit.
func (c *call) limitParam(maxLimit int) (int, error) {
	text := c.query.Get("limit")
	if text == "" {
		return min(defaultPageSize, maxLimit), nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxLimit {
		return 0, reject(wire.CodeInvalid, "limit", "the value must be a whole number from 1 to %d, not %q", maxLimit, excerpt(text))
	}
	return n, nil
}

// maxDrainBytes is how much of an oversized body is read and discarded, so that the client receives the
// response and can reuse the connection.
const maxDrainBytes = 16 << 20

// loadBody reads the body into c.bodyBytes and checks its media type.
func (c *call) loadBody(r route) error {
	if c.r.ContentLength == 0 {
		return nil
	}
	batched := c.batchedCall()
	var body []byte
	if batched != nil {
		body = batched.Body
	} else {
		var err error
		if body, err = c.readBody(); err != nil {
			return err
		}
	}
	if len(body) == 0 {
		return nil
	}
	if r.body == nil {
		return reject(wire.CodeInvalid, "", "%s %s does not accept a request body", r.method, r.path)
	}
	if batched != nil {
		c.bodyBytes, c.bodyChecked = body, true
		return nil
	}
	media, parameters, err := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	charset := parameters["charset"]
	otherCharset := charset != "" && !strings.EqualFold(charset, "utf-8")
	if err != nil || media != "application/json" || otherCharset {
		return reject(wire.CodeUnsupportedMedia, "", "the body's Content-Type must be application/json, not %q", excerpt(c.r.Header.Get("Content-Type")))
	}
	c.bodyBytes = body
	return nil
}

func (c *call) readBody() ([]byte, error) {
	if body, ok := c.r.Body.(interface{ Came() bool }); ok && body.Came() && c.r.ContentLength < underway.Uncounted {
		data := make([]byte, c.r.ContentLength)
		if _, err := io.ReadFull(c.r.Body, data); err != nil {
			return nil, malformed("failed to read the body: %v", err)
		}
		return data, nil
	}
	if c.r.ContentLength > maxDrainBytes {
		return nil, c.tooLarge()
	}
	if c.r.ContentLength > wire.BodyBytesMax && c.r.Header.Get("Expect") != "" { // the client has not sent it yet
		return nil, c.tooLarge()
	}
	// A context can't interrupt a blocked read, so set a read deadline. That fails only if the writer
	// is not a connection.
	control := http.NewResponseController(c.out)
	deadline, hasDeadline := c.r.Context().Deadline()
	var prefix bytes.Buffer
	hasDeadline = hasDeadline && control.SetReadDeadline(deadline) == nil
	_, err := prefix.ReadFrom(io.LimitReader(c.r.Body, underway.Uncounted))
	body := prefix.Bytes()
	if err == nil && len(body) == underway.Uncounted {
		n := int(c.r.ContentLength)
		if n < 0 || n > wire.BodyBytesMax {
			n = wire.BodyBytesMax
		}
		var ok bool
		c.releaseBody, ok = c.s.memory.TakeBody(c.r, n)
		if !ok {
			return nil, reject(wire.CodeBusy, "", "too many large requests are in progress; try again")
		}
		var rest []byte
		rest, err = io.ReadAll(io.LimitReader(c.r.Body, int64(wire.BodyBytesMax+1-len(body))))
		body = append(body, rest...)
	}
	if hasDeadline && err == nil && len(body) <= wire.BodyBytesMax {
		// Clear the deadline only after the complete body has arrived. net/http drains an unread body
		// after the response, and a client could stall that forever.
		_ = control.SetReadDeadline(time.Time{}) // the same call succeeded above
	}
	if err == nil && len(body) > wire.BodyBytesMax {
		// The response is the same whether or not the body ends.
		_, _ = io.CopyN(io.Discard, c.r.Body, maxDrainBytes)
		return nil, c.tooLarge()
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, reject(wire.CodeDeadline, "", "the body did not arrive in time")
	case err != nil:
		return nil, malformed("failed to read the body: %v", err)
	}
	return body, nil
}

func (c *call) tooLarge() *wire.Error {
	if n := c.r.ContentLength; n > 0 {
		return reject(wire.CodeTooLarge, "", "the request body has %d bytes; the limit is %d", n, wire.BodyBytesMax)
	}
	return reject(wire.CodeTooLarge, "", "the body is larger than %d bytes", wire.BodyBytesMax)
}

// decode reads the body into a wire struct.
func (c *call) decode(into any) error {
	read := decode
	if c.bodyChecked {
		read = func(body []byte, into any) *wire.Error { return decodeWellFormed(string(body), into) }
	}
	err := read(c.bodyBytes, into)
	if err == nil {
		return nil // avoid returning a typed nil
	}
	return err
}

// view returns a state that satisfies the request's consistency level, waiting if necessary.
func (c *call) view() (*fsm.View, error) {
	level, index, err := c.consistency()
	if err != nil {
		return nil, err
	}
	view, err := c.read(c.r.Context(), level, index)
	if err != nil {
		return nil, err
	}
	c.setIndexHeader(view.Index)
	return view, nil
}

func (c *call) setIndexHeader(index uint64) {
	if !c.out.batched { // batched calls have the index in the body only
		c.out.Header().Set(wire.HeaderIndex, strconv.FormatUint(index, 10))
	}
}

func (c *call) consistency() (cluster.Level, uint64, error) {
	text := c.query.Get(wire.ParamIndex)
	switch level := wire.Consistency(c.query.Get(wire.ParamConsistency)); level {
	case wire.Session:
		index, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return 0, 0, reject(wire.CodeInvalid, wire.ParamIndex, "consistency=session needs the log index to wait for, not %q", excerpt(text))
		}
		return cluster.Session, index, nil
	case wire.Stale, wire.Linearizable, "":
		if text != "" {
			return 0, 0, reject(wire.CodeInvalid, wire.ParamIndex, "an index can be given only with consistency=session")
		}
		if level == wire.Stale {
			return cluster.Stale, 0, nil
		}
		return cluster.Linearizable, 0, nil
	default:
		return 0, 0, reject(wire.CodeInvalid, wire.ParamConsistency, "the consistency must be stale, session or linearizable, not %q", excerpt(string(level)))
	}
}

func stateOf(v *fsm.View) wire.State { return wire.State{Index: v.Index, Revision: v.Tree.Revision()} }
