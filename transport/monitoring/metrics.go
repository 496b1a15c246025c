package monitoring

import (
	"net/http"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/transport/wire"
)

// scrapeTimeout limits one scrape, so that scrapes cannot pile up.
const scrapeTimeout = 10 * time.Second

// Histogram buckets: in seconds for requests, disk operations and walks of the
// whole state, and as counts for batch sizes and search results.
var (
	requestBuckets = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}
	diskBuckets    = []float64{.00025, .0005, .001, .002, .004, .008, .016, .032, .064, .128, .256, .512, 1, 2, 4, 8}
	stateBuckets   = []float64{.01, .05, .1, .5, 1, 5, 10, 30, 60, 300}
	countBuckets   = []float64{1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024}
	foundBuckets   = []float64{0, 1, 10, 100, 1000, 10_000, 100_000, 1_000_000}
)

// Metrics counts a node's requests, errors and events. It is safe for concurrent
// use.
type Metrics struct {
	families families

	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	errors   *prometheus.CounterVec
	denied   *prometheus.CounterVec

	searches   *prometheus.CounterVec
	searchTime *prometheus.HistogramVec
	found      *prometheus.HistogramVec
	unmet      *prometheus.CounterVec
	flavors    *prometheus.GaugeVec

	backup prometheus.Gauge
	build  *prometheus.GaugeVec

	events eventMetrics
	// The sources that a scrape reads. Each is nil until it is set.
	node         atomic.Pointer[Source]
	certificates atomic.Pointer[func() []peer.Certificate]
}

// NewMetrics registers the metrics of a node, which may be nil; see Watch. It fails
// if the registry already has a metric with one of the names.
func NewMetrics(registry *prometheus.Registry, node Source) (*Metrics, error) {
	m := &Metrics{families: families{registry: registry}}
	f := &m.families
	m.requests = f.counter("treenode_http_requests_total", "Requests answered, by route and HTTP status. A claim whose caller stopped waiting for resources counts as 499.", "route", "code")
	m.latency = f.histogram("treenode_http_request_duration_seconds", "Time from a request's header to the end of its response, by route.", requestBuckets, "route")
	m.errors = f.counter("treenode_errors_total", "Requests that failed or were refused, by error code.", "code")
	m.denied = f.counter("treenode_auth_failures_total", "Requests that failed authentication or authorization, by reason: unauthenticated (no valid credentials), forbidden (denied by the policy), unavailable (the credentials could not be checked).", "reason")
	initSeries(m.denied, deniedUnknown, deniedForbidden, deniedUnavailable)
	m.searches = f.counter("treenode_candidates_searches_total",
		"Searches for allocation candidates, by how they ended: complete, limit (as many as were asked for), steps (cut off: too much work), time (cut off), refused (also if the caller left).", "outcome")
	initSeries(m.searches, string(SearchComplete), string(SearchLimit), string(SearchSteps), string(SearchTime), string(SearchRefused))
	m.searchTime = f.histogram("treenode_candidates_search_duration_seconds", "Duration of searches for allocation candidates.", requestBuckets)
	m.found = f.histogram("treenode_candidates_returned", "Allocation candidates that a search returned.", foundBuckets)
	m.unmet = f.counter("treenode_candidates_unmet_total",
		"Placement API searches that found no allocation candidates, by the condition that excluded the last ones: capacity, class (no provider has it), traits and others, together (each condition can be met, but not all at once), unexplained.", "condition")
	initSeries(m.unmet, "capacity", "traits", "together")
	m.flavors = f.gaugeVec("treenode_flavor_fits",
		"How many more instances of a flavor in --flavors-file fit if nothing else is claimed; a lower bound if the exact number is hard to compute. A flavor with a condition that is not counted has no series.", "flavor")
	m.backup = f.gauge("treenode_backup_last_success_timestamp_seconds", "Unix time when this process last sent a complete backup; 0 for never.")
	m.build = f.gaugeVec("treenode_build_info", "Always 1; the labels give the versions of the program and of Go.", "version", "go_version")
	m.events = newEventMetrics(f)
	f.register(newStateCollector(f, m))
	if f.err != nil {
		return nil, f.err
	}
	if node != nil {
		m.Watch(node)
	}
	return m, nil
}

// Request counts a request. route must be a pattern and not a path, because every
// label value creates a permanent time series.
func (m *Metrics) Request(route string, status int, took time.Duration) {
	m.requests.WithLabelValues(route, strconv.Itoa(status)).Inc()
	m.latency.WithLabelValues(route).Observe(took.Seconds())
}

// Error counts a failed request. code must come from a fixed list.
func (m *Metrics) Error(code wire.Code) {
	m.errors.WithLabelValues(string(code)).Inc()
	if reason, ok := denials[code]; ok {
		m.denied.WithLabelValues(reason).Inc()
	}
}

// denials maps the authentication and authorization error codes of both APIs to the
// reason label that they are counted under.
var denials = map[wire.Code]string{
	wire.CodeUnauthenticated: deniedUnknown, "placement.http_401": deniedUnknown,
	wire.CodeForbidden: deniedForbidden, wire.CodeNotAdmitted: deniedForbidden, "placement.http_403": deniedForbidden,
	wire.CodeAuthUnavailable: deniedUnavailable,
}

const (
	deniedUnknown     = "unauthenticated"
	deniedForbidden   = "forbidden"
	deniedUnavailable = "unavailable"
)

// BackupDone records the time at which a complete backup was served.
func (m *Metrics) BackupDone(at time.Time) { m.backup.Set(unixSeconds(at)) }

// Build records the running version.
func (m *Metrics) Build(version string) { m.build.WithLabelValues(version, runtime.Version()).Set(1) }

// Outcome is how a search for candidates ended.
type Outcome string

// The outcomes of searches.
const (
	SearchComplete Outcome = "complete"
	SearchLimit    Outcome = "limit"
	SearchSteps    Outcome = "steps"
	SearchTime     Outcome = "time"
	SearchRefused  Outcome = "refused"
)

// Search counts a search for candidates.
func (m *Metrics) Search(outcome Outcome, found int, took time.Duration) {
	m.searches.WithLabelValues(string(outcome)).Inc()
	m.searchTime.WithLabelValues().Observe(took.Seconds())
	m.found.WithLabelValues().Observe(float64(found))
}

// Unmet counts a query for candidates that found none.
func (m *Metrics) Unmet(condition string) { m.unmet.WithLabelValues(condition).Inc() }

// FlavorFits records how many more instances of a flavor fit. Flavors come from a
// file, so their number is bounded.
func (m *Metrics) FlavorFits(flavor string, times int64) {
	m.flavors.WithLabelValues(flavor).Set(float64(times))
}

// FlavorGone removes the series of a flavor that is no longer in the file, or can't be counted.
func (m *Metrics) FlavorGone(flavor string) { m.flavors.DeleteLabelValues(flavor) }

// Handler serves the registry in the formats that Prometheus reads.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.families.registry, promhttp.HandlerOpts{
		Registry: m.families.registry, MaxRequestsInFlight: 4, Timeout: scrapeTimeout,
		// Count and omit an invalid metric, but still serve the others.
		ErrorHandling: promhttp.ContinueOnError,
	})
}

// unixSeconds returns t as a Prometheus timestamp.
func unixSeconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }
