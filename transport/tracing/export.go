package tracing

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/treenode/treenode/internal/redact"
	"github.com/treenode/treenode/internal/sleep"
)

const (
	exportTimeout    = 10 * time.Second
	maxResponseBytes = 64 << 10
	tracesPath       = "/v1/traces"
	mediaProtobuf    = "application/x-protobuf"
	maxIdleConns     = 2
	// While the collector is unavailable, a batch is retried with exponential
	// backoff between these limits. The batch processor gives up after 30 s.
	minBackoff = time.Second
	maxBackoff = 8 * time.Second
)

// collector is an otlptrace.Client for OTLP over HTTP. The library's client,
// otlptracehttp, would link gRPC into the binary. The request is a single message,
// and opentelemetry-proto's TracesData has the same encoding without that
// dependency.
type collector struct {
	url            string
	headers        http.Header
	gzip           bool
	client         *http.Client
	initialBackoff time.Duration
	// notBefore is the end of the latest Retry-After. It holds for later batches too. The batch processor sends one at a time.
	notBefore time.Time
}

// parseEndpoint validates a collector's URL. Unless asIs is set, it adds the
// default OTLP path to a URL that has no path.
func parseEndpoint(rawURL string, asIs bool) (string, error) {
	u, err := url.Parse(rawURL)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("%q is not a URL of the form http://host:port or https://host:port", redact.URL(rawURL))
	}
	if !asIs && (u.Path == "" || u.Path == "/") {
		u.Path = tracesPath
	}
	return u.String(), nil
}

func newCollector(url string, c Config) *collector {
	return &collector{url, c.Headers, c.Gzip, &http.Client{
		Timeout: max(cmp.Or(c.Timeout, exportTimeout), 0),
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, MaxIdleConns: maxIdleConns, IdleConnTimeout: time.Minute, TLSClientConfig: c.TLS,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse // do not send headers or spans to another server
		},
	}, minBackoff, time.Time{}}
}

// Start implements otlptrace.Client.
func (c *collector) Start(context.Context) error { return nil }

// Stop implements otlptrace.Client.
func (c *collector) Stop(context.Context) error {
	c.client.CloseIdleConnections()
	return nil
}

// UploadTraces implements otlptrace.Client.
func (c *collector) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans})
	if err != nil {
		return err
	}
	if c.gzip {
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		if _, err := w.Write(body); err != nil {
			return err
		}
		if err := w.Close(); err != nil {
			return err
		}
		body = compressed.Bytes()
	}
	if pause := time.Until(c.notBefore); pause > 0 && !sleep.For(ctx, pause) {
		return fmt.Errorf("the trace collector at %s has asked for a pause until %s", redact.URL(c.url), c.notBefore.Format(time.RFC3339))
	}
	for backoff := c.initialBackoff; ; backoff = min(2*backoff, maxBackoff) {
		retry, err := c.post(ctx, body)
		if err == nil || !retry {
			return err
		}
		// Add jitter, because several nodes may be retrying the same collector.
		if !sleep.For(ctx, max(backoff/2+rand.N(backoff), time.Until(c.notBefore))) { //nolint:gosec // not secret
			return err
		}
	}
}

// post sends a batch once, and reports whether the OTLP specification calls for a
// retry.
func (c *collector) post(ctx context.Context, body []byte) (retry bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	maps.Copy(request.Header, c.headers)
	request.Header.Set("Content-Type", mediaProtobuf)
	if c.gzip {
		request.Header.Set("Content-Encoding", "gzip")
	}
	resp, err := c.client.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL = redact.URL(failed.URL)
	}
	if err != nil {
		return true, err
	}
	defer resp.Body.Close() //nolint:errcheck // read, or not wanted
	content, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return true, err
	}
	if resp.StatusCode/100 == 2 {
		return false, partialSuccess(content)
	}
	switch resp.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		retry = true
		c.notBefore = time.Now().Add(retryAfter(resp.Header))
	}
	return retry, fmt.Errorf("the trace collector at %s returned status %s", redact.URL(c.url), resp.Status)
}
