package api

import (
	"context"
	"net/http"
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
	// RequestTimeout bounds a request: the reading of its body and the wait
	// for the cluster. 0 means 10 seconds.
	RequestTimeout time.Duration
	// Logger gets internal errors, at level error. Nil means none.
	Logger hclog.Logger
	// Metrics counts requests and errors, and is served at /metrics. Nil means
	// a registry of its own, with metrics of the Go runtime and the process.
	Metrics *monitoring.Metrics
	// Auth tells who calls. Nil means auth.NoAuth, where a request without a token
	// is the administrator's.
	Auth auth.Authenticator
	// Policy decides who may do what. Nil means policy.Default.
	Policy *policy.Policy
	// MetricsForAll serves /metrics to everyone.
	MetricsForAll bool
	// Version is the program's, for archives.
	Version string
	// Ending is closed when watches have to end, for the server to stop. Nil means never.
	Ending <-chan struct{}
	// Memory bounds what long answers hold. Nil means one of the API's own.
	Memory *underway.Memory
	// AuditDir has the node's audit. Empty where it keeps none.
	AuditDir string
	// Unmet has the questions that the Placement API of this node had no answer to. Nil
	// means none.
	Unmet *unmet.Log
	// SearchesMax is how many questions are answered at a time: searches, and what sums
	// what consumers hold. 0 means two for each processor.
	SearchesMax int
	// Flavors returns what the node tells of again and again how many more fit: it is asked
	// before each look. Nil is for none.
	Flavors func() ([]Flavor, error)
	// LogLevels are the node's. Nil where they can't be changed.
	LogLevels LogLevels
}

const requestTimeoutDefault = 10 * time.Second

// New returns the handler of every route of the native API. Its owner mounts
// it at / and bounds the listener: header bytes, header and write time.
func New(node Node, c Config) http.Handler { return newServer(node, c) }

type server struct {
	node    Node
	timeout time.Duration
	log     hclog.Logger
	metrics *monitoring.Metrics
	auth    auth.Authenticator
	policy  *policy.Policy
	mux     *http.ServeMux
	now     func() time.Time
	// open are the paths that need no authentication.
	open []string
	// treeMax and namesMax bound the answers that have no pages.
	treeMax, namesMax int
	// searches has an element for each search for candidates that runs.
	searches chan struct{}
	// watchers has a place for each watch. The audience are those that are up to date, told
	// has what others were told of the last entries.
	watchers chan struct{}
	audience *audience
	told     wordsTold
	ending   <-chan struct{}
	// tries has a place for each transaction that may be tried at once.
	tries chan struct{}
	// backups has a place for each archive that may be written at once.
	backups chan struct{}
	version string
	// auditDir has the audit, searching a place for whoever looks something up in it.
	auditDir  string
	searching chan struct{}
	levels    LogLevels
	memory    *underway.Memory
	unmet     *unmet.Log
	flavors   flavors
	crew      *crew // for requests of many
	// joining are the rules of the routes that can be in one.
	joining []string
	// newRequestID makes the id of a mutation that came without one.
	newRequestID func() (tree.UUID, error)
}

func newServer(node Node, c Config) *server {
	s := &server{
		node: node, timeout: c.RequestTimeout, log: c.Logger, metrics: c.Metrics, auth: c.Auth, policy: c.Policy,
		mux: http.NewServeMux(), now: time.Now, newRequestID: node.RequestID,
		treeMax: treeProvidersMax, namesMax: namesMax,
		watchers: make(chan struct{}, watchersMax), audience: newAudience(node), ending: c.Ending,
		searches: newSearches(c.SearchesMax), tries: make(chan struct{}, triesMax), backups: make(chan struct{}, backupsMax), version: c.Version, levels: c.LogLevels, memory: c.Memory,
		auditDir: c.AuditDir, searching: make(chan struct{}, 1), crew: newCrew(), joining: []string{policy.WriteHolds},
		unmet: c.Unmet, flavors: flavors{read: c.Flavors, told: wire.FlavorFittings{Flavors: []wire.FlavorFitting{}}},
	}
	if s.unmet == nil {
		s.unmet = &unmet.Log{}
	}
	if s.memory == nil {
		s.memory = underway.New(0)
	}
	if s.levels == nil {
		s.levels = fixed{}
	}
	if s.timeout <= 0 {
		s.timeout = requestTimeoutDefault
	}
	if s.log == nil {
		s.log = hclog.NewNullLogger()
	}
	if s.metrics == nil {
		registry := prometheus.NewRegistry()
		// A fresh registry has no metric that could be in the way.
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
		if r.action == "" && !r.many {
			s.open = append(s.open, r.path)
		}
		if r.joins && !slices.Contains(s.joining, r.action) {
			s.joining = append(s.joining, r.action)
		}
		s.mux.Handle(r.method+" "+r.path, bound{s, r})
	}
	if c.Flavors != nil {
		go s.followFlavors()
	}
	return s
}

// maxEchoBytes limits the value of wire.HeaderEcho. A longer one is ignored.
const maxEchoBytes = 64

// ServeHTTP implements http.Handler. No panic of a handler gets past it, but
// for the one that tells net/http to cut the connection: when a part of the
// answer is out, nothing else says that the rest won't come.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if echo := r.Header[wire.HeaderEcho]; len(echo) == 1 && len(echo[0]) <= maxEchoBytes {
		w.Header()[wire.HeaderEcho] = echo
	}
	life := r.Context().Done()
	most := s.patience(r.Header.Get(wire.HeaderTimeout))
	if end, bounded := r.Context().Deadline(); !bounded || time.Until(end) > most {
		ctx, cancel := context.WithTimeout(r.Context(), most)
		defer cancel()
		r = r.WithContext(ctx)
	}
	out := &response{ResponseWriter: w, gone: life, head: r.Method == http.MethodHead, byProxy: forwarded.ByProxy(r),
		take: func(bytes int) (func(), bool) { return s.memory.Take(r, bytes) }}
	s.answer(out, r, func() *wire.Error { return s.admit(out, r) })
}

// answer has the request's route answer it, if admit lets it in.
func (s *server) answer(out *response, r *http.Request, admit func() *wire.Error) {
	began := s.now()
	way := &way{out: out}
	defer func() {
		label := "unmatched"
		if way.found {
			label = r.Pattern
		}
		caught := recover()
		if caught != nil && caught != http.ErrAbortHandler { //nolint:errorlint // a panic's value, never wrapped
			s.log.Error("panic in a handler", "route", label, "request_id", out.requestID, "panic", caught, "stack", string(debug.Stack()))
			if !out.begun() {
				caught = nil
				s.fail(out, reject(wire.CodeInternal, "", "internal error"))
			}
		}
		s.metrics.Request(label, out.status, s.now().Sub(began))
		if !out.together {
			tracing.Route(r.Context(), label, out.requestID)
		}
		if caught != nil {
			panic(http.ErrAbortHandler)
		}
	}()
	if err := admit(); err != nil {
		s.fail(out, err)
		return
	}
	escaped := r.URL.EscapedPath()
	way.barred = path.Clean(escaped) != escaped
	s.mux.ServeHTTP(way, r)
	if !way.found {
		s.fail(out, way.refusal(r))
	}
}

// admit finds out who asks, and says in the answer whom they asked.
func (s *server) admit(out *response, r *http.Request) *wire.Error {
	if !slices.Contains(s.open, r.URL.Path) {
		id, err := s.auth.Authenticate(r)
		if err != nil {
			return unidentified(err, out.Header())
		}
		out.identity = id
	}
	if leader := s.leaderFor(out); leader != "" {
		out.Header().Set(wire.HeaderLeader, leader)
	}
	return ofCluster(s.node.ClusterID(), r, out.Header())
}

// patience is for how long a request may take: no longer than its sender waits, who said so
// in milliseconds.
func (s *server) patience(said string) time.Duration {
	ms, err := strconv.ParseUint(said, 10, 31)
	if err != nil || ms == 0 {
		return s.timeout
	}
	return min(s.timeout, time.Duration(ms)*time.Millisecond)
}

// leaderFor is where the leader's API is, for a client that can go there: one that comes
// through a proxy may reach nothing else, and nodes take everything anyway.
func (s *server) leaderFor(out *response) string {
	if out.byProxy {
		return ""
	}
	return s.node.LeaderAPI()
}

// ofCluster tells the caller which cluster this is, and refuses what is meant for
// another one.
func ofCluster(own string, r *http.Request, out http.Header) *wire.Error {
	if own == "" {
		return nil
	}
	out.Set(wire.HeaderCluster, own)
	if wanted := r.Header.Get(wire.HeaderCluster); wanted != "" && wanted != own {
		return reject(wire.CodeClusterMismatch, wire.HeaderCluster, "this node belongs to cluster %s, not to %s", own, excerpt(wanted))
	}
	return nil
}

// way is the http.ResponseWriter with which the mux looks for a request's route. The route
// answers to out. Where there is none, the mux says in text whether the path or the method is
// unknown, or redirects to a cleaner path, which would turn a POST into a GET: way takes that.
type way struct {
	out    *response
	barred bool // no route may answer
	found  bool
	header http.Header // nil before it is asked for
	status int
}

// Header implements http.ResponseWriter.
func (w *way) Header() http.Header {
	if w.header == nil {
		w.header = http.Header{}
	}
	return w.header
}

// WriteHeader implements http.ResponseWriter.
func (w *way) WriteHeader(status int) { w.status = status }

// Write implements http.ResponseWriter.
func (w *way) Write(b []byte) (int, error) { return len(b), nil }

// refusal is the answer to a request without a route.
func (w *way) refusal(r *http.Request) *wire.Error {
	if w.status == http.StatusMethodNotAllowed {
		allow := w.header.Get("Allow")
		w.out.Header().Set("Allow", allow)
		return reject(wire.CodeMethodNotAllowed, "", "%s has the methods %s", excerpt(r.URL.Path), allow)
	}
	return reject(wire.CodeNotFound, "", "there is no route %s", excerpt(r.URL.Path))
}

// bound is a route of a server.
type bound struct {
	s *server
	route
}

// ServeHTTP implements http.Handler; the mux calls it with a *way.
func (b bound) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	way, ok := w.(*way)
	if !ok || way.barred {
		return
	}
	way.found = true
	out := way.out
	action := b.action
	if action != "" && !b.s.policy.Allows(action, out.identity, "") {
		if action = policy.WriteHolds; !b.holds || !b.s.policy.Allows(action, out.identity, "") {
			b.refuse(out, r, action, forbidden(b.action))
			return
		}
	}
	if out.together && !b.joins {
		b.s.fail(out, reject(wire.CodeInvalid, "path", "%s %s has to be asked alone", b.method, b.path))
		return
	}
	if b.via != nil {
		b.via(b.s).ServeHTTP(out, r)
		return
	}
	c := &call{s: b.s, r: r, out: out, action: action}
	defer func() {
		if c.give != nil {
			c.give()
		}
	}()
	given, err := c.serve(b.route)
	if err == nil {
		status := http.StatusOK
		if b.created {
			status = http.StatusCreated
		}
		err = out.answer(status, given)
	}
	if err == nil {
		if b.audited {
			b.note(out, r, action, audit.Applied)
		}
		return
	}
	if out.begun() {
		// Only the caller's connection can fail now.
		panic(http.ErrAbortHandler)
	}
	b.refuse(out, r, action, err)
}

// refuse answers with an error. The audit has changes that the policy refused to somebody.
func (b bound) refuse(out *response, r *http.Request, action string, err error) {
	code := wireError(err).Code
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if b.audited || code == wire.CodeForbidden && !reads && out.identity.User != "" {
		b.note(out, r, action, string(code))
	}
	b.s.fail(out, err)
}

func (b bound) note(out *response, r *http.Request, action, outcome string) {
	b.s.node.NoteRequest(origin.Of(r, out.identity, action, out.requestID), r.Method+" "+r.URL.EscapedPath(), outcome)
}

// fail answers with an error.
func (s *server) fail(out *response, err error) {
	told := wireError(err)
	if told.Kind == wire.Internal {
		s.log.Error("request failed", "code", told.Code, "request_id", out.requestID, "error", err)
	}
	told.RequestID = out.requestID
	switch {
	case told.Code == wire.CodeRateLimited, told.Code == wire.CodeAuthUnavailable:
	case told.Kind == wire.NotApplied, told.Kind == wire.Unknown:
		told.Leader = s.leaderFor(out)
	}
	s.metrics.Error(told.Code)
	if err := out.error(told); err != nil {
		s.log.Debug("an error did not reach its caller", "error", err)
	}
}
