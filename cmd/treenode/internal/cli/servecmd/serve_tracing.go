package servecmd

import (
	"os"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/server"
	"github.com/treenode/treenode/transport/tracing"
)

// tracingFlags are the flags of serve that are about traces.
type tracingFlags struct {
	endpoint string
	sample   float64
	flags    *pflag.FlagSet
}

func (t *tracingFlags) add(f *pflag.FlagSet) {
	t.flags = f
	f.StringVar(&t.endpoint, "otlp-endpoint", "", "URL of an OpenTelemetry collector for traces by OTLP over HTTP, such as http://127.0.0.1:4318 (default: what $OTEL_EXPORTER_OTLP_ENDPOINT says, or none are sent)")
	f.Float64Var(&t.sample, "trace-sample", 0.01, "share of the requests that are traced, from 0 to 1; a request with a traceparent follows that (also $OTEL_TRACES_SAMPLER)")
}

// apply checks the flags and starts the sending of traces. It needs the logger. What
// OpenTelemetry's own variables say counts where the flags are silent.
func (t *tracingFlags) apply(c *server.Config) error {
	log := c.Logger.Named("tracing")
	to := tracing.Config{
		Endpoint: t.endpoint, Sample: t.sample, NodeID: c.NodeID, Version: cmdutil.Version, Logger: log,
		SampleFromEnvironment: os.Getenv("OTEL_TRACES_SAMPLER") != "" && !t.flags.Changed("trace-sample"),
	}
	if otelDisabled() {
		if t.endpoint != "" {
			log.Warn("no traces are sent: OTEL_SDK_DISABLED is true")
		}
		return nil
	}
	// The variables may be there for other programs of the host. What only they want does
	// not keep a node from starting.
	var err error
	if to.Endpoint == "" {
		to.AsIs = true
		if to.Endpoint, err = otelEndpoint(); err == nil && to.Endpoint == "" {
			return nil
		}
	}
	if err == nil {
		err = otelExporter(&to, log)
	}
	if err != nil && to.AsIs {
		log.Warn("no traces are sent", "cause", err)
		return nil
	}
	if err != nil {
		return err
	}
	if c.Tracing, err = tracing.New(to); err != nil {
		return cmdutil.Usagef("%w", err)
	}
	return nil
}
