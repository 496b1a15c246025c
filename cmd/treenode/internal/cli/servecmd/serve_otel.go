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

// What OpenTelemetry's specification calls the exporter's variables. The library reads
// those of sampling, of the resource and of the queue by itself.
const (
	otlpPrefix = "OTEL_EXPORTER_OTLP_"
	// otlpTraces comes before the name where a variable is for traces alone.
	otlpTraces = "TRACES_"
)

// otlp returns a variable of the exporter, and its name: the one for traces, or else the
// one for all. An empty one is as good as none.
func otlp(name string) (value, variable string) {
	for _, variable = range []string{otlpPrefix + otlpTraces + name, otlpPrefix + name} {
		if value = strings.TrimSpace(os.Getenv(variable)); value != "" {
			return value, variable
		}
	}
	return "", ""
}

// otelDisabled is whether no traces are wanted, whatever else is said.
func otelDisabled() bool {
	return strings.EqualFold(strings.TrimSpace(os.Getenv("OTEL_SDK_DISABLED")), "true")
}

// otelEndpoint is where the environment wants traces sent to; empty for nowhere.
func otelEndpoint() (string, error) {
	if strings.TrimSpace(os.Getenv("OTEL_TRACES_EXPORTER")) == "none" {
		return "", nil
	}
	text, variable := otlp("ENDPOINT")
	if text == "" {
		return "", nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return "", cmdutil.Usagef("%s: it is no URL with http:// or https://", variable)
	}
	u.RawQuery, u.Fragment = "", ""
	if variable == otlpPrefix+"ENDPOINT" { // a base, of all signals
		u = u.JoinPath("v1", "traces")
	} else if u.Path == "" {
		u.Path = "/"
	}
	return u.String(), nil
}

// otelExporter sets what else the environment says of the way to the collector. What can't
// be read of a number or a word is left out with a warning, as the specification wants it;
// a file that can't be read is an error.
func otelExporter(c *tracing.Config, log hclog.Logger) error {
	ignored := func(variable, why string) { log.Warn("a variable is ignored", "variable", variable, "cause", why) }
	if text, variable := otlp("TIMEOUT"); text != "" {
		if ms, err := strconv.ParseUint(text, 10, 31); err != nil {
			ignored(variable, "it is no number of milliseconds")
		} else if c.Timeout = time.Duration(ms) * time.Millisecond; ms == 0 {
			c.Timeout = -1
		}
	}
	if text, variable := otlp("HEADERS"); text != "" {
		var err error
		if c.Headers, err = otlpHeaders(text); err != nil {
			ignored(variable, err.Error())
		}
	}
	switch text, variable := otlp("COMPRESSION"); text {
	case "", "none":
	case "gzip":
		c.Gzip = true
	default:
		ignored(variable, "it is neither gzip nor none")
	}
	if text, variable := otlp("PROTOCOL"); text != "" && text != "http/protobuf" {
		ignored(variable, "traces are sent by http/protobuf alone")
	}
	var err error
	c.TLS, err = otlpTLS()
	return err
}

// otlpHeaders reads name=value,name=value with values that are escaped as in URLs. The error
// is about entries that are left out, and does not repeat them: they may hold a secret.
func otlpHeaders(text string) (http.Header, error) {
	var errs []error
	all := http.Header{}
	for i, pair := range strings.Split(text, ",") {
		name, escaped, found := strings.Cut(pair, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(strings.TrimSpace(escaped))
		if !found || err != nil || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			errs = append(errs, fmt.Errorf("entry %d is not name=value", i+1))
			continue
		}
		all.Set(name, value)
	}
	return all, errors.Join(errs...)
}

func otlpTLS() (*tls.Config, error) {
	ca, of := otlp("CERTIFICATE")
	cert, _ := otlp("CLIENT_CERTIFICATE")
	key, _ := otlp("CLIENT_KEY")
	if ca == "" && cert == "" && key == "" {
		return nil, nil //nolint:nilnil // the system's CAs
	}
	config, err := certs.Client(ca, cert, key)
	if err != nil {
		if of == "" {
			of = otlpPrefix + "CLIENT_CERTIFICATE, _KEY"
		}
		return nil, cmdutil.Usagef("%s: %w", of, err)
	}
	return config, nil
}
