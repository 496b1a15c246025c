package tracing

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/internal/setting"
)

// Config configures a Tracing.
type Config struct {
	// Endpoint is the collector's URL. If it has no path, the default OTLP path is
	// added, unless AsIs is set.
	Endpoint string
	AsIs     bool
	// Headers are sent with every batch, for collectors that require
	// authentication.
	Headers http.Header
	// Timeout limits the time to send a batch. Zero means 10 s, and a negative
	// value means no limit.
	Timeout time.Duration
	// TLS configures https connections. If nil, the system's CAs are trusted.
	TLS *tls.Config
	// Gzip enables compression of batches.
	Gzip bool
	// Sample is the fraction, from 0 to 1, of requests without a traceparent that
	// are traced. If SampleFromEnvironment is set, OTEL_TRACES_SAMPLER decides
	// instead.
	Sample                float64
	SampleFromEnvironment bool
	// NodeID and Version are attached to every span.
	NodeID, Version string
	// Logger receives a warning if spans cannot be sent. It may be nil.
	Logger hclog.Logger
	// Processor, if set, receives the spans instead of the collector. It is for
	// tests.
	Processor sdktrace.SpanProcessor
}

// Tracing traces requests. It is safe for concurrent use.
type Tracing struct {
	provider   *sdktrace.TracerProvider
	tracer     trace.Tracer
	propagator propagation.TraceContext
}

var _ cluster.Tracer = (*Tracing)(nil)

// New starts exporting spans. It does not check that the collector is reachable.
// The error names the invalid setting.
func New(c Config) (*Tracing, error) {
	if !(c.Sample >= 0 && c.Sample <= 1) {
		return nil, setting.Errorf("trace-sample", "%v is out of range; it must be from 0 to 1", c.Sample)
	}
	processor := c.Processor
	if processor == nil {
		url, err := parseEndpoint(c.Endpoint, c.AsIs)
		if err != nil {
			return nil, setting.Errorf("otlp-endpoint", "%w", err)
		}
		processor = sdktrace.NewBatchSpanProcessor(otlptrace.NewUnstarted(newCollector(url, c)))
	}
	if c.Logger != nil {
		otel.SetErrorHandler(otel.ErrorHandlerFunc(c.logFailure))
	}
	options := []sdktrace.TracerProviderOption{
		sdktrace.WithSpanProcessor(processor),
		sdktrace.WithResource(resource.NewSchemaless(c.attributes()...)), // merged with the attributes from the environment
	}
	if !c.SampleFromEnvironment { // by default, the library reads the environment
		options = append(options, sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(c.Sample))))
	}
	provider := sdktrace.NewTracerProvider(options...)
	return &Tracing{provider: provider, tracer: provider.Tracer("github.com/treenode/treenode")}, nil
}

// logFailure logs an error of the exporter.
func (c *Config) logFailure(err error) {
	if partial, ok := errors.AsType[*partialSuccessError](err); ok && partial.rejected == 0 {
		c.Logger.Warn("the trace collector has accepted spans with a warning", "warning", partial.message)
		return
	}
	c.Logger.Warn("cannot export trace spans; they are dropped", "error", err)
}

// attributes returns the resource attributes of every span: the node's ID and
// version, and the service name unless OTEL_SERVICE_NAME or
// OTEL_RESOURCE_ATTRIBUTES sets one.
func (c *Config) attributes() []attribute.KeyValue {
	all := []attribute.KeyValue{attribute.String("service.version", c.Version), attribute.String("service.instance.id", c.NodeID)}
	if _, named := resource.Environment().Set().Value("service.name"); !named {
		all = append(all, attribute.String("service.name", "treenode"))
	}
	return all
}

// Close flushes pending spans, until ctx is done.
func (t *Tracing) Close(ctx context.Context) error { return t.provider.Shutdown(ctx) }

// headerTraceparent is the W3C Trace Context header. Nodes pass its value to each
// other to propagate a span.
const headerTraceparent = "traceparent"

// Begin implements cluster.Tracer. The parent is the span encoded in carried, if
// any, or else the span in ctx. It returns nil if there is no sampled parent, so
// work outside a request is never traced.
func (t *Tracing) Begin(ctx context.Context, name string, carried []byte) cluster.Span {
	if len(carried) > 0 {
		ctx = t.propagator.Extract(ctx, propagation.MapCarrier{headerTraceparent: string(carried)})
	}
	if !trace.SpanContextFromContext(ctx).IsSampled() {
		return nil
	}
	ctx, s := t.tracer.Start(ctx, name)
	return &span{t, ctx, s}
}

// span implements cluster.Span.
type span struct {
	tracing *Tracing
	ctx     context.Context //nolint:containedctx // the span is in it
	span    trace.Span
}

// Carry implements cluster.Span.
func (s *span) Carry() []byte {
	carrier := propagation.MapCarrier{}
	s.tracing.propagator.Inject(s.ctx, carrier)
	return []byte(carrier[headerTraceparent])
}

// Part implements cluster.Span.
func (s *span) Part(name string, start, end time.Time) {
	_, part := s.tracing.tracer.Start(s.ctx, name, trace.WithTimestamp(start))
	part.End(trace.WithTimestamp(end))
}

// Set implements cluster.Span.
func (s *span) Set(name string, value uint64) {
	s.span.SetAttributes(attribute.Int64(name, int64(value))) //nolint:gosec // OTLP has no others; none is that large
}

// End implements cluster.Span.
func (s *span) End(err error) {
	if err != nil {
		s.span.SetStatus(codes.Error, err.Error())
	}
	s.span.End()
}
