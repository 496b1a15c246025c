package remote

import (
	"context"
	"crypto/tls"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/reload"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// DefaultEndpoint is used if neither a flag nor the environment names a node.
	DefaultEndpoint = "127.0.0.1:8778"
	defaultTimeout  = 30 * time.Second
)

var (
	// Formats are the values of --output. The first is the default.
	Formats       = []string{"table", "wide", "json", "yaml"}
	consistencies = []string{string(wire.Linearizable), string(wire.Session), string(wire.Stale)}
)

// FormatCSV is a further value of --output, for commands that have an annotation of that name. They
// print it from the function that they pass to Session.Show.
const FormatCSV = "csv"

func formatsOf(cmd *cobra.Command) []string {
	if _, ok := cmd.Annotations[FormatCSV]; ok {
		return append(slices.Clip(Formats), FormatCSV)
	}
	return Formats
}

// AddFlags adds the connection and output flags to cmd and its subcommands.
func AddFlags(cmd *cobra.Command) *cobra.Command {
	f := cmd.PersistentFlags()
	f.StringSlice("endpoint", []string{DefaultEndpoint}, "host:port or URL of one or more nodes, comma-separated (also $"+cmdutil.EndpointsVariable+")")
	f.Duration("timeout", defaultTimeout, "total time limit for a request, including retries")
	f.String("consistency", consistencies[0], "read consistency: "+strings.Join(consistencies, ", "))
	f.StringP("output", "o", Formats[0], strings.Join(formatsOf(cmd), ", "))
	AddTLSFlags(cmd)
	addTokenFlags(cmd)
	addCloudFlag(cmd)
	cmdutil.CompleteFlag(cmd, "consistency", consistencies...)
	cmdutil.CompleteFlag(cmd, "output", formatsOf(cmd)...)
	return cmd
}

// AddMutationFlags adds --dry-run and --request-id to cmd.
func AddMutationFlags(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("dry-run", false, "print what would change without changing anything")
	cmd.Flags().String("request-id", "", "version 7 or 8 UUID; a change repeated with the same ID is applied only once (default: "+
		"a new ID)")
	return cmd
}

// Session is one run of a command that talks to a cluster.
type Session struct {
	*client.Client
	Cmd          *cobra.Command
	Addresses    []string // the endpoints as the user gave them
	Cloud        *Cloud   // source of Keystone tokens; may be nil
	Format       string
	Wide         bool   // show all table columns
	StopProgress func() // clears the progress line; call it before printing
	// RetryCommand, if not nil, replaces the command and its arguments in the retry hint after an
	// unknown outcome.
	RetryCommand []string
	// Names maps UUIDs of consumers and aggregates to the names that the user gave.
	Names map[string]string
	// GeneratedOps is true if the command built the operations itself, so their field paths mean
	// nothing to the user.
	GeneratedOps bool
	// Locate, if not nil, returns the position in the input file that defines a provider. Location
	// is the position that the rejected operation came from.
	Locate   func(provider string) string
	Location string
	// file is the parsed input file that the command sends, if any.
	file document.Value
	// PartialResult describes what a multi-step change had completed when a step failed.
	PartialResult string
	// terms caches, by kind, the names that the user's words resolved to.
	terms map[string]*terms
	// target is what flags, variables and the stored login say about the cluster.
	target Target
	// Options are those of Client.
	Options []client.Option
}

// Run adapts run to a cobra RunE that connects to the cluster first.
func Run(run func(ctx context.Context, s *Session, args []string) error) func(*cobra.Command, []string) error {
	return RunWithHTTP(nil, run)
}

// RunWithHTTP is like Run, but sends requests with the client that newHTTPClient returns.
func RunWithHTTP(newHTTPClient func(*tls.Config, []string) *http.Client, run func(ctx context.Context, s *Session, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := connect(cmd, newHTTPClient)
		if err != nil {
			return err
		}
		defer s.Close()
		ctx, err := withRequestID(cmd)
		if err != nil {
			return err
		}
		if dry := cmd.Flags().Lookup("dry-run"); dry != nil { // a mutation
			ctx = client.WithChanges(ctx)
			if cmd.Flags().Lookup("request-id") != nil { // not import, which must accept the names that its source has
				ctx = client.WithDistinctNames(ctx)
			}
			if dry.Value.String() == "true" {
				ctx = client.WithDryRun(ctx)
			}
		}
		s.StopProgress = s.startProgress()
		defer s.StopProgress()
		return s.ExplainError(run(ctx, s, args))
	}
}

// Connect creates a Session from the command's flags. It sends nothing to the cluster.
func Connect(cmd *cobra.Command) (*Session, error) { return connect(cmd, nil) }

// connect implements Connect. newHTTPClient may be nil.
func connect(cmd *cobra.Command, newHTTPClient func(*tls.Config, []string) *http.Client) (*Session, error) {
	f := cmd.Flags()
	timeout, err := f.GetDuration("timeout")
	if err != nil {
		return nil, err
	}
	if timeout <= 0 {
		return nil, cmdutil.Usagef("timeout: %v must be greater than 0", timeout)
	}
	level, err := cmdutil.OneOf(cmd, "consistency", consistencies)
	if err != nil {
		return nil, err
	}
	format, err := cmdutil.OneOf(cmd, "output", formatsOf(cmd))
	if err != nil {
		return nil, err
	}
	wide := format == "wide"
	if wide {
		format = Formats[0]
	}
	options := []client.Option{
		client.WithTimeout(timeout), client.WithDefaultConsistency(wire.Consistency(level)), client.WithUserAgent("treenode/" + cmdutil.Version),
	}
	token, err := tokenOptions(cmd)
	if err != nil {
		return nil, err
	}
	cloud, err := CloudFromFlags(cmd)
	if err != nil {
		return nil, err
	}
	inCloud := cloud != nil && cmd.Flags().Lookup("from") == nil // for import, the cloud is the source
	target, err := FindTarget(cmd, !inCloud)
	if err != nil {
		return nil, err
	}
	endpoints, tlsConfig := target.Endpoints, target.TLS
	if len(token) > 0 {
		target.storedToken = ""
	} else if target.storedToken != "" {
		token = []client.Option{client.WithTokenSource(reload.LoginToken(target.login))}
	}
	if inCloud && !endpointGiven(cmd) {
		if endpoints, err = cloud.Find(cmd, timeout, endpoints); err != nil {
			return nil, err
		}
	}
	if len(token) > 0 {
		cloud = nil
	}
	if cloud != nil && newHTTPClient == nil {
		newHTTPClient = func(tlsConfig *tls.Config, _ []string) *http.Client { return clusterHTTP(tlsConfig) }
	}
	if newHTTPClient != nil {
		for i, e := range endpoints {
			if !strings.Contains(e, "://") {
				endpoints[i] = Scheme(tlsConfig) + "://" + e
			}
		}
		httpClient := newHTTPClient(tlsConfig, endpoints)
		if cloud != nil {
			httpClient = cloud.client(httpClient)
		}
		options = append(options, client.WithHTTPClient(httpClient))
	} else if tlsConfig != nil {
		options = append(options, client.WithTLSSource(target.tlsSource(cmd)))
	}
	options = append(options, token...)
	c, err := client.New(endpoints, options...)
	if err != nil {
		return nil, cmdutil.Usagef("endpoint: %w", err)
	}
	return &Session{
		Client: c, Cmd: cmd, Addresses: endpoints, Cloud: cloud, Format: format, Wide: wide, StopProgress: func() {}, Names: map[string]string{},
		target: target, Options: options,
	}, nil
}

// endpointGiven reports whether a flag or the environment sets the endpoints.
func endpointGiven(cmd *cobra.Command) bool {
	return cmd.Flags().Changed("endpoint") || input.Variable(os.Getenv(cmdutil.EndpointsVariable)) != ""
}

// Endpoints returns the nodes that --endpoint or the environment names.
func Endpoints(cmd *cobra.Command) ([]string, error) {
	endpoints, err := cmd.Flags().GetStringSlice("endpoint")
	if err != nil {
		return nil, err
	}
	if fromEnv := input.Variable(os.Getenv(cmdutil.EndpointsVariable)); fromEnv != "" && !cmd.Flags().Changed("endpoint") {
		endpoints = []string{fromEnv}
	}
	endpoints = input.List(endpoints...)
	if len(endpoints) == 0 {
		return nil, cmdutil.Usagef("endpoint: at least one is required")
	}
	return endpoints, nil
}

func withRequestID(cmd *cobra.Command) (context.Context, error) {
	ctx, f := cmd.Context(), cmd.Flags().Lookup("request-id")
	if f == nil || f.Value.String() == "" {
		return ctx, nil
	}
	id, err := uuid.Parse(f.Value.String())
	if err != nil || id.Version() != 7 && id.Version() != 8 {
		return nil, cmdutil.Usagef("request-id: %q is not a version 7 or 8 UUID", f.Value)
	}
	return client.WithRequestID(ctx, id.String()), nil
}
