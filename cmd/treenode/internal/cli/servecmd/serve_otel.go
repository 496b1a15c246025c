package servecmd

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/net/http/httpguts"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/certs"
	"github.com/treenode/treenode/transport/tracing"
)

// Names of the OpenTelemetry exporter variables. The library reads the sampling, resource and queue
// variables itself.
const (
	otlpPrefix = "OTEL_EXPORTER_OTLP_"
	// otlpTraces marks the variant of a variable that applies only to traces.
	otlpTraces = "TRACES_"
)

// otlpVariable returns the value and full name of an exporter variable, preferring the variant for
// traces. An empty variable counts as unset.
func otlpVariable(name string) (value, variable string) {
	for _, variable = range []string{otlpPrefix + otlpTraces + name, otlpPrefix + name} {
		if value = strings.TrimSpace(os.Getenv(variable)); value != "" {
			return value, variable
		}
	}
	return "", ""
}

// otelDisabled reports whether OTEL_SDK_DISABLED turns tracing off. It overrides all other
// settings.
func otelDisabled() bool {
	return strings.EqualFold(strings.TrimSpace(os.Getenv("OTEL_SDK_DISABLED")), "true")
}

// otelEndpoint returns the trace endpoint from the environment, or "".
func otelEndpoint() (string, error) {
	if strings.TrimSpace(os.Getenv("OTEL_TRACES_EXPORTER")) == "none" {
		return "", nil
	}
	text, variable := otlpVariable("ENDPOINT")
	if text == "" {
		return "", nil
	}
	u, err := url.Parse(text)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return "", cmdutil.Usagef("%s: not an http:// or https:// URL", variable)
	}
	u.RawQuery, u.Fragment = "", ""
	if variable == otlpPrefix+"ENDPOINT" { // the base URL for all signals
		u = u.JoinPath("v1", "traces")
	} else if u.Path == "" {
		u.Path = "/"
	}
	return u.String(), nil
}

// otelExporter applies the remaining exporter variables to c. As the specification requires,
// invalid values are ignored with a warning. An unreadable file is an error.
func otelExporter(c *tracing.Config, log hclog.Logger) error {
	ignored := func(variable, why string) {
		log.Warn("ignoring environment variable", "variable", variable, "cause", why)
	}
	if text, variable := otlpVariable("TIMEOUT"); text != "" {
		ms, err := strconv.ParseUint(text, 10, 31)
		switch {
		case err != nil:
			ignored(variable, "not a number of milliseconds")
		case ms == 0:
			c.Timeout = -1
		default:
			c.Timeout = time.Duration(ms) * time.Millisecond
		}
	}
	if text, variable := otlpVariable("HEADERS"); text != "" {
		var err error
		c.Headers, err = otlpHeaders(text)
		if err != nil {
			ignored(variable, err.Error())
		}
	}
	switch text, variable := otlpVariable("COMPRESSION"); text {
	case "", "none":
	case "gzip":
		c.Gzip = true
	default:
		ignored(variable, "must be gzip or none")
	}
	if text, variable := otlpVariable("PROTOCOL"); text != "" && text != "http/protobuf" {
		ignored(variable, "only http/protobuf is supported")
	}
	var err error
	c.TLS, err = otlpTLS()
	return err
}

// otlpHeaders parses name=value,name=value with URL-escaped values. It skips invalid entries and
// reports them by position, because they may contain secrets.
func otlpHeaders(text string) (http.Header, error) {
	var stderr []error
	all := http.Header{}
	for i, pair := range strings.Split(text, ",") {
		name, escaped, found := strings.Cut(pair, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(strings.TrimSpace(escaped))
		if !found || err != nil || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			stderr = append(stderr, fmt.Errorf("entry %d is not name=value", i+1))
			continue
		}
		all.Set(name, value)
	}
	return all, errors.Join(stderr...)
}

func otlpTLS() (*tls.Config, error) {
	ca, variable := otlpVariable("CERTIFICATE")
	cert, _ := otlpVariable("CLIENT_CERTIFICATE")
	key, _ := otlpVariable("CLIENT_KEY")
	if ca == "" && cert == "" && key == "" {
		return nil, nil //nolint:nilnil // the system's CAs
	}
	config, err := certs.Client(ca, cert, key)
	if err != nil {
		if variable == "" {
			variable = otlpPrefix + "CLIENT_CERTIFICATE, _KEY"
		}
		return nil, cmdutil.Usagef("%s: %w", variable, err)
	}
	return config, nil
}
