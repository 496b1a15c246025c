package api

import (
	"context"
	"net/http"
	"net/url"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/forwarded"
	"github.com/treenode/treenode/transport/monitoring"
	"github.com/treenode/treenode/transport/origin"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/tracing"
	"github.com/treenode/treenode/transport/underway"
	"github.com/treenode/treenode/transport/unmet"
	"github.com/treenode/treenode/transport/wire"
)

// Config describes the API. The zero value serves with the defaults.
type Config struct {
	// RequestTimeout limits the time to read a request's body and to wait for the cluster. 0 means 10
	// seconds.
	RequestTimeout time.Duration
	// Logger gets internal errors, at level error. Nil means none.
	Logger hclog.Logger
	// Metrics counts requests and errors, and is served at /metrics. Nil means
	// a registry of its own, with metrics of the Go runtime and the process.
	Metrics *monitoring.Metrics
	// Auth authenticates requests. Nil means auth.NoAuth, which treats a request without a token as the
	// administrator's.
	Auth auth.Authenticator
	// Policy decides who may do what. Nil means policy.Default.
	Policy *policy.Policy
	// MetricsForAll serves /metrics to everyone.
	MetricsForAll bool
	// Version is the version of the binary. It is recorded in backup archives.
	Version string
	// Invited is as in wire.Cluster.
	Invited bool
	// Backups returns the status of the node's automatic backups. Nil means that they are off.
	Backups func() *wire.Backups
	// LowMemory returns nil unless the process is running out of memory. Optional.
	LowMemory func() *wire.LowMemory
	// Webhook is nil if the node cannot have a webhook.
	Webhook Webhook
	// Ending is closed at shutdown to end all watches. Nil means never.
	Ending <-chan struct{}
	// Memory limits the memory that large requests and responses hold. Nil means a limiter with the
	// default size.
	Memory *underway.Memory
	// AuditDir is the directory of the node's audit log, or empty if it has none.
	AuditDir string
	// Unmet records the queries for which this node's Placement API found no candidates. It may be nil.
	Unmet *unmet.Log
	// SearchesMax limits concurrent searches and usage queries. 0 means two per CPU.
	SearchesMax int
	// Flavors returns the flavors for which the node periodically counts how many more instances fit.
	// It is called before each count. Nil means none.
	Flavors func() ([]Flavor, error)
	// LogLevels controls the node's log levels. Nil means that they can't be changed.
	LogLevels LogLevels
	// OtherUsers must be set if Auth accepts the tokens of stored users; without it none are issued. It
	// returns which other source of identities uses a name, or "".
	OtherUsers func(name string) (source string)
}

const defaultRequestTimeout = 10 * time.Second

// New returns the handler for all routes of the native API. The caller mounts it at / and sets the
// listener's limits: header size, header timeout and write timeout.
func New(node Node, c Config) http.Handler { return newServer(node, c) }

type server struct {
	node       Node
	timeout    time.Duration
	log        hclog.Logger
	metrics    *monitoring.Metrics
	auth       auth.Authenticator
	policy     *policy.Policy
	mux        *http.ServeMux
	now        func() time.Time
	otherUsers func(name string) string // see Config.OtherUsers
	// publicPaths need no authentication.
	publicPaths []string
	// maxTreeSize and maxNames limit the responses that are not paginated.
	maxTreeSize, maxNames int
	// searchSlots is a semaphore for running searches.
	searchSlots chan struct{}
	// watchSlots is a semaphore for open watches. The hub serves those that are up to date, and
	// eventCache those that are catching up.
	watchSlots chan struct{}
	hub        *watchHub
	eventCache eventCache
	pacer      *watchPacer
	shutdown   <-chan struct{}
	// dryRunSlots is a semaphore for dry runs.
	dryRunSlots chan struct{}
	// backupSlots is a semaphore for backups.
	backupSlots chan struct{}
	version     string
	invited     bool
	backups     func() *wire.Backups // see Config.Backups
	lowMemory   func() *wire.LowMemory
	webhook     Webhook // see Config.Webhook
	warnings    warningCache
	// auditDir holds the audit log. auditSlot allows one search of it at a time.
	auditDir  string
	auditSlot chan struct{}
	// hoursSlot allows one sum of hours at a time.
	hoursSlot chan struct{}
	levels    LogLevels
	memory    *underway.Memory
	unmet     *unmet.Log
	flavors   flavorCounts
	workers   *workerPool // runs the calls of batches
	// batchActions are the policy actions of the routes that a batch may call.
	batchActions []string
	// newRequestID generates the ID of a mutation that has none.
	newRequestID func() (tree.UUID, error)
}

func newServer(node Node, c Config) *server {
	s := &server{
		node: node, timeout: c.RequestTimeout, log: c.Logger, metrics: c.Metrics, auth: c.Auth, policy: c.Policy,
		mux: http.NewServeMux(), now: time.Now, newRequestID: node.RequestID,
		maxTreeSize: maxTreeProviders, maxNames: maxNames,
		watchSlots: make(chan struct{}, maxWatches), hub: newWatchHub(node), pacer: newWatchPacer(), shutdown: c.Ending,
		searchSlots: newSearchSlots(c.SearchesMax), dryRunSlots: make(chan struct{}, maxDryRuns), backupSlots: make(chan struct{}, maxBackups), version: c.Version, invited: c.Invited, levels: c.LogLevels, memory: c.Memory,
		auditDir: c.AuditDir, auditSlot: make(chan struct{}, 1), hoursSlot: make(chan struct{}, 1),
		workers: newWorkerPool(), batchActions: []string{policy.WriteHolds, policy.WriteOwnClaims, policy.WriteOwnJobs, policy.OwnHost},
		otherUsers: c.OtherUsers, backups: c.Backups, lowMemory: c.LowMemory, webhook: c.Webhook, unmet: c.Unmet, flavors: flavorCounts{read: c.Flavors, latest: wire.FlavorFittings{Flavors: []wire.FlavorFitting{}}},
	}
	if s.unmet == nil {
		s.unmet = &unmet.Log{}
	}
	if s.memory == nil {
		s.memory = underway.New(0)
	}
	if s.levels == nil {
		s.levels = fixedLevels{}
	}
	if s.timeout <= 0 {
		s.timeout = defaultRequestTimeout
	}
	if s.log == nil {
		s.log = hclog.NewNullLogger()
	}
	if s.metrics == nil {
		registry := prometheus.NewRegistry()
		// Registration can't fail on an empty registry.
		s.metrics, _ = monitoring.NewMetrics(registry, node)
		registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}
	if s.auth == nil {
		s.auth = auth.NoAuth{Missing: auth.Admin()}
	}
	if s.policy == nil {
		s.policy = policy.Default()
	}
	for _, r := range routes() {
		if c.MetricsForAll && r.action == policy.ReadMetrics {
			r.action = ""
		}
		if r.action == "" && !r.isBatch && !r.anyCaller {
			s.publicPaths = append(s.publicPaths, r.path)
		}
		if r.batchable && !slices.Contains(s.batchActions, r.action) {
			s.batchActions = append(s.batchActions, r.action)
		}
		s.mux.Handle(r.method+" "+r.path, routeHandler{s, &r})
	}
	if c.Flavors != nil {
		go s.runFlavorCounts()
	}
	return s
}

// maxEchoBytes limits the value of wire.HeaderEcho. A longer one is ignored.
const maxEchoBytes = 64

// ServeHTTP implements http.Handler. It recovers from panics in handlers. If part of the response has
// been sent, it panics with http.ErrAbortHandler, because closing the connection is the only way to
// signal that the response is incomplete.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if echo := r.Header[wire.HeaderEcho]; len(echo) == 1 && len(echo[0]) <= maxEchoBytes {
		w.Header()[wire.HeaderEcho] = echo
	}
	clientGone := r.Context().Done()
	timeout := s.requestTimeout(r.Header.Get(wire.HeaderTimeout))
	if deadline, hasDeadline := r.Context().Deadline(); !hasDeadline || time.Until(deadline) > timeout {
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		r = r.WithContext(ctx)
	}
	out := &responseWriter{ResponseWriter: w, clientGone: clientGone, isHead: r.Method == http.MethodHead, byProxy: forwarded.ByProxy(r),
		reserve: func(bytes int) (func(), bool) { return s.memory.Take(r, bytes) }}
	s.dispatch(out, r, func() *wire.Error { return s.admit(out, r) })
}

// dispatch calls admit and then the request's route. It also records metrics and recovers from panics.
func (s *server) dispatch(out *responseWriter, r *http.Request, admit func() *wire.Error) {
	mw := &muxWriter{out: out, start: s.now()}
	s.observe(mw, r, func() {
		if err := admit(); err != nil {
			s.fail(out, err)
			return
		}
		escaped := r.URL.EscapedPath()
		mw.uncleanPath = path.Clean(escaped) != escaped
		s.mux.ServeHTTP(mw, r)
		if !mw.found {
			s.fail(out, mw.noRouteError(r))
		}
	})
}

// observe calls serve, and recovers from its panic. It then records the request's metrics, unless serve
// has suspended the request.
func (s *server) observe(mw *muxWriter, r *http.Request, serve func()) {
	out := mw.out
	defer func() {
		label := "unmatched"
		if mw.found {
			label = r.Pattern
		}
		panicked := recover()
		if panicked != nil && panicked != http.ErrAbortHandler { //nolint:errorlint // a panic's value, never wrapped
			s.log.Error("panic in a handler", "route", label, "request_id", out.requestID, "panic", panicked, "stack", string(debug.Stack()))
			if !out.started() {
				panicked = nil
				s.fail(out, reject(wire.CodeInternal, "", internalFailure))
			}
		}
		if !mw.suspended {
			s.metrics.Request(label, out.status, s.now().Sub(mw.start))
		}
		if !out.batched {
			tracing.Route(r.Context(), label, out.requestID)
		}
		if panicked != nil {
			panic(http.ErrAbortHandler)
		}
	}()
	serve()
}

// admit authenticates the caller and sets the leader and cluster ID headers of the response.
func (s *server) admit(out *responseWriter, r *http.Request) *wire.Error {
	if !slices.Contains(s.publicPaths, r.URL.Path) {
		id, err := s.auth.Authenticate(r)
		if err != nil {
			return authError(err, out.Header())
		}
		out.identity, out.authenticated = id, true
	}
	if leader := s.leaderFor(out); leader != "" {
		out.Header().Set(wire.HeaderLeader, leader)
	}
	return checkClusterID(s.node.ClusterID(), r, out.Header())
}

// requestTimeout returns the smaller of the server's timeout and the client's, which header gives in
// milliseconds.
func (s *server) requestTimeout(header string) time.Duration {
	ms, err := strconv.ParseUint(header, 10, 31)
	if err != nil || ms == 0 {
		return s.timeout
	}
	return min(s.timeout, time.Duration(ms)*time.Millisecond)
}

// leaderFor returns the leader's API address, or "" if the client came through a proxy. Such a client
// may be unable to reach the leader, and every node accepts every request.
func (s *server) leaderFor(out *responseWriter) string {
	if out.byProxy {
		return ""
	}
	return s.node.LeaderAPI()
}

// muxWriter is the http.ResponseWriter passed to the mux. A matched route writes to out instead.
// Without a match, the mux writes a plain-text 404 or 405, or redirects to a cleaned path, which would
// turn a POST into a GET. muxWriter discards that output.
type muxWriter struct {
	out         *responseWriter
	uncleanPath bool // the path is not canonical, so no route may serve it
	found       bool
	start       time.Time
	suspended   bool        // the call of a batch waits for its command's result
	header      http.Header // allocated on first use
	status      int
}

// Header implements http.ResponseWriter.
func (w *muxWriter) Header() http.Header {
	if w.header == nil {
		w.header = http.Header{}
	}
	return w.header
}

// WriteHeader implements http.ResponseWriter.
func (w *muxWriter) WriteHeader(status int) { w.status = status }

// Write implements http.ResponseWriter.
func (w *muxWriter) Write(b []byte) (int, error) { return len(b), nil }

// noRouteError returns the error for a request that matched no route.
func (w *muxWriter) noRouteError(r *http.Request) *wire.Error {
	if w.status == http.StatusMethodNotAllowed {
		allow := w.header.Get("Allow")
		w.out.Header().Set("Allow", allow)
		return reject(wire.CodeMethodNotAllowed, "", "%s supports only these methods: %s", excerpt(r.URL.Path), allow)
	}
	return withReason(reject(wire.CodeNotFound, "", "there is no route %s", excerpt(r.URL.Path)), wire.ReasonUnknownRoute, r.URL.Path)
}

// routeHandler serves one route.
type routeHandler struct {
	s *server
	*route
}

// ServeHTTP implements http.Handler. The mux calls it with a *muxWriter.
func (b routeHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	mw, ok := w.(*muxWriter)
	if !ok || mw.uncleanPath {
		return
	}
	mw.found = true
	out := mw.out
	action, ok := b.allowedAction(b.s.policy, out.identity)
	if !ok {
		b.fail(out, r, action, b.forbiddenFor(b.s.policy, out.identity))
		return
	}
	if out.batched && !b.batchable {
		b.s.fail(out, reject(wire.CodeInvalid, "path", "%s %s can't be part of a batch", b.method, b.path))
		return
	}
	b.s.setMembersHeader(out, r)
	if b.handler != nil {
		b.handler(b.s).ServeHTTP(out, r)
		return
	}
	c := &call{s: b.s, r: r, out: out, route: b.route, action: action}
	defer func() {
		if c.releaseBody != nil {
			c.releaseBody()
		}
	}()
	if out.batched && !slices.Contains(suspendingRoutes, r.Pattern) {
		out.task.handOver()
	}
	resp, err := c.serve(*b.route)
	resume := resp.resume
	if resume == nil {
		b.respond(c, action, resp, err)
		return
	}
	mw.suspended = true
	out.task.resume = func() {
		mw.suspended = false
		b.s.observe(mw, r, func() {
			resp, err := resume()
			b.respond(c, action, resp, err)
		})
	}
}

// respond sends the result of a route's handler, and audits the request if the route asks for that.
func (b routeHandler) respond(c *call, action string, resp response, err error) {
	out, r := c.out, c.r
	if err == nil {
		status := http.StatusOK
		if b.created {
			status = http.StatusCreated
		}
		c.setTimeHeader(b.route, resp)
		err = out.send(status, resp)
		if err != nil && (b.mutates || b.isBatch) && wireError(err).Kind == wire.NotApplied {
			err = reject(wire.CodeOutcomeUnknown, "", "the node does not have enough memory for the response right now; retry with the same request id")
		}
	}
	if err == nil {
		if b.audited {
			b.recordAudit(out, r, action, audit.Applied)
		}
		return
	}
	if out.started() {
		// The response has started, so the error can't be sent.
		panic(http.ErrAbortHandler)
	}
	b.fail(out, r, action, err)
}

// fail sends an error response. It audits failures of audited routes, and writes that the policy denied
// to an authenticated user.
func (b routeHandler) fail(out *responseWriter, r *http.Request, action string, err error) {
	denied := wireError(err).Code == wire.CodeForbidden // audited even if it cannot be confirmed
	if denied {
		out.task.handOver()
	}
	err = b.s.confirmForbidden(r.Context(), &out.identity, err)
	code := wireError(err).Code
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	deniedWrite := denied && !isRead && out.identity.User != ""
	if b.audited || deniedWrite {
		b.recordAudit(out, r, action, string(code))
	}
	b.s.fail(out, err)
}

func (b routeHandler) recordAudit(out *responseWriter, r *http.Request, action, outcome string) {
	request := r.Method + " " + r.URL.EscapedPath()
	if b.audited { // its parameters say what it affects
		given, known := r.URL.Query(), url.Values{}
		for _, name := range b.query {
			if given.Has(name) {
				known.Set(name, excerpt(given.Get(name)))
			}
		}
		if len(known) > 0 {
			request += "?" + known.Encode()
		}
	}
	b.s.node.NoteRequest(origin.Of(r, out.identity, action, out.requestID), request, outcome)
}

// fail sends an error response.
func (s *server) fail(out *responseWriter, err error) {
	apiErr := wireError(err)
	if apiErr.Kind == wire.Internal {
		s.log.Error("request failed", "code", apiErr.Code, "request_id", out.requestID, "error", err)
	}
	apiErr.RequestID = out.requestID
	switch {
	case apiErr.Code == wire.CodeRateLimited, apiErr.Code == wire.CodeAuthUnavailable:
	case apiErr.Kind == wire.NotApplied, apiErr.Kind == wire.Unknown:
		apiErr.Leader = s.leaderFor(out)
	}
	s.metrics.Error(apiErr.Code)
	if err := out.sendError(apiErr); err != nil {
		s.log.Debug("failed to send error response", "error", err)
	}
}
