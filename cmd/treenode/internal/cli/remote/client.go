package remote

import (
	"context"
	"crypto/tls"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// DefaultEndpoint is used if neither a flag nor the environment names a node.
	DefaultEndpoint = "127.0.0.1:8778"
	timeoutDefault  = 30 * time.Second
)

var (
	// Formats are the values of --output. The first is the default.
	Formats       = []string{"table", "wide", "json", "yaml"}
	consistencies = []string{string(wire.Linearizable), string(wire.Session), string(wire.Stale)}
)

// AddFlags gives a command, and those below it, the flags of all that talk
// to a cluster.
func AddFlags(cmd *cobra.Command) *cobra.Command {
	f := cmd.PersistentFlags()
	f.StringSlice("endpoint", []string{DefaultEndpoint}, "host:port or URL of one or more nodes, comma-separated (also $"+cmdutil.EndpointsVariable+")")
	f.Duration("timeout", timeoutDefault, "how long to try, all attempts together")
	f.String("consistency", consistencies[0], "what reads show: "+strings.Join(consistencies, ", "))
	f.StringP("output", "o", Formats[0], strings.Join(Formats, ", "))
	AddTLSFlags(cmd)
	tokenFlags(cmd)
	cloudFlag(cmd)
	cmdutil.CompleteFlag(cmd, "consistency", consistencies...)
	cmdutil.CompleteFlag(cmd, "output", Formats...)
	return cmd
}

// AddMutationFlags gives a command the flags of those that change something.
func AddMutationFlags(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("dry-run", false, "change nothing, and print what would change")
	cmd.Flags().String("request-id", "", "UUID of version 7 or 8; a change that is repeated with the same one happens only once (default: a new one)")
	return cmd
}

// Session is one run of a command that talks to a cluster.
type Session struct {
	*client.Client
	Cmd          *cobra.Command
	Addresses    []string // as they were given
	Cloud        *Cloud   // that may give a token; nil for none
	Format       string
	Wide         bool   // tables have all columns
	StopProgress func() // ends the progress line; before anything is printed
	// RetryCommand, where not nil, stands in for the command and its arguments in
	// the advice after an unknown outcome.
	RetryCommand []string
	// Names has the names by which consumers and aggregates were given, by UUID.
	Names map[string]string
	// GeneratedOps says that the command made the operations that it sends: nobody knows what
	// a field of them is.
	GeneratedOps bool
	// Locate, where not nil, is the place in a file of a provider that an operation of the
	// command's own is about; place is that of the one that was refused.
	Locate   func(provider string) string
	Location string
	// file is what the command sends, as it was read; it may be empty.
	file document.Value
	// PartialResult says how much of a change in several steps was done when one of them failed.
	PartialResult string
	// terms are what words for classes, traits and types mean, as far as they were asked for.
	terms map[string]*terms
	// target is what flags, variables and the stored login say about the cluster.
	target Target
}

// Run makes a RunE of a function that talks to a cluster.
func Run(run func(ctx context.Context, s *Session, args []string) error) func(*cobra.Command, []string) error {
	return RunWithHTTP(nil, run)
}

// RunWithHTTP is like Run, but sends requests with the HTTP client that by returns.
func RunWithHTTP(by func(*tls.Config, []string) *http.Client, run func(ctx context.Context, s *Session, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := connectBy(cmd, by)
		if err != nil {
			return err
		}
		defer s.Close()
		ctx, err := withRequestID(cmd)
		if err != nil {
			return err
		}
		if dry := cmd.Flags().Lookup("dry-run"); dry != nil { // it changes something
			ctx = client.WithChanges(ctx)
			if cmd.Flags().Lookup("request-id") != nil { // and no import, which takes what its source has
				ctx = client.WithDistinctNames(ctx)
			}
			if dry.Value.String() == "true" {
				ctx = client.WithDryRun(ctx)
			}
		}
		s.StopProgress = s.waiting()
		defer s.StopProgress()
		return s.ExplainError(run(ctx, s, args))
	}
}

// Connect makes a client by the command's flags. It sends nothing to the cluster.
func Connect(cmd *cobra.Command) (*Session, error) { return connectBy(cmd, nil) }

// connectBy is connect with an HTTP client of its own, if there is what makes one.
func connectBy(cmd *cobra.Command, by func(*tls.Config, []string) *http.Client) (*Session, error) {
	f := cmd.Flags()
	timeout, err := f.GetDuration("timeout")
	if err != nil {
		return nil, err
	}
	if timeout <= 0 {
		return nil, cmdutil.Usagef("timeout: %v is not above 0", timeout)
	}
	level, err := cmdutil.OneOf(cmd, "consistency", consistencies)
	if err != nil {
		return nil, err
	}
	format, err := cmdutil.OneOf(cmd, "output", Formats)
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
	inCloud := cloud != nil && cmd.Flags().Lookup("from") == nil // an import's cloud has the source
	target, err := FindTarget(cmd, !inCloud)
	if err != nil {
		return nil, err
	}
	endpoints, secure := target.Endpoints, target.TLS
	if len(token) > 0 {
		target.storedToken = ""
	} else if target.storedToken != "" {
		token = []client.Option{client.WithToken(target.storedToken)}
	}
	if inCloud && !endpointGiven(cmd) {
		if endpoints, err = cloud.Find(cmd, timeout, endpoints); err != nil {
			return nil, err
		}
	}
	if len(token) > 0 {
		cloud = nil
	}
	if cloud != nil && by == nil {
		by = func(secure *tls.Config, _ []string) *http.Client { return clusterHTTP(secure) }
	}
	if by != nil {
		for i, e := range endpoints {
			if !strings.Contains(e, "://") {
				endpoints[i] = Scheme(secure) + "://" + e
			}
		}
		web := by(secure, endpoints)
		if cloud != nil {
			web = cloud.client(web)
		}
		options = append(options, client.WithHTTPClient(web))
	} else if secure != nil {
		options = append(options, client.WithTLSSource(target.tlsSource(cmd)))
	}
	c, err := client.New(endpoints, append(options, token...)...)
	if err != nil {
		return nil, cmdutil.Usagef("endpoint: %w", err)
	}
	return &Session{Client: c, Cmd: cmd, Addresses: endpoints, Cloud: cloud, Format: format, Wide: wide, StopProgress: func() {}, Names: map[string]string{}, target: target}, nil
}

// endpointGiven reports whether somebody said where the nodes are.
func endpointGiven(cmd *cobra.Command) bool {
	return cmd.Flags().Changed("endpoint") || input.Variable(os.Getenv(cmdutil.EndpointsVariable)) != ""
}

// Endpoints returns the nodes that --endpoint or the environment names.
func Endpoints(cmd *cobra.Command) ([]string, error) {
	endpoints, err := cmd.Flags().GetStringSlice("endpoint")
	if err != nil {
		return nil, err
	}
	if several := input.Variable(os.Getenv(cmdutil.EndpointsVariable)); several != "" && !cmd.Flags().Changed("endpoint") {
		endpoints = []string{several}
	}
	endpoints = input.List(endpoints...)
	if len(endpoints) == 0 {
		return nil, cmdutil.Usagef("endpoint: at least one is needed")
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
		return nil, cmdutil.Usagef("request-id: %q is not a UUID of version 7 or 8", f.Value)
	}
	return client.WithRequestID(ctx, id.String()), nil
}
