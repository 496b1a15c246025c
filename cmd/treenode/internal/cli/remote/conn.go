package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/reload"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// DefaultEndpoint is used if neither a flag nor the environment names a node.
	DefaultEndpoint = "127.0.0.1:8778"
	defaultTimeout  = 30 * time.Second
)

var consistencies = []string{string(wire.Linearizable), string(wire.Session), string(wire.Stale)}

// AddFlags adds the connection flags to cmd and its subcommands.
func AddFlags(cmd *cobra.Command) *cobra.Command {
	f := cmd.PersistentFlags()
	f.StringSlice("endpoint", []string{DefaultEndpoint}, "host:port or URL of one or more nodes, comma-separated (also $"+cmdutil.EndpointsVariable+")")
	f.Duration("timeout", defaultTimeout, "total time limit for a request, including retries")
	f.String("consistency", consistencies[0], "read consistency: "+strings.Join(consistencies, ", "))
	AddTLSFlags(cmd)
	addTokenFlags(cmd)
	addCloudFlag(cmd)
	cmdutil.CompleteFlag(cmd, "consistency", consistencies...)
	return cmd
}

// Conn is a command's connection to a cluster.
type Conn struct {
	*client.Client
	Cmd       *cobra.Command
	Addresses []string // the endpoints as the user gave them
	Cloud     *Cloud   // source of Keystone tokens; may be nil
	// target is what flags, variables and the stored login say about the cluster.
	target Target
	// Options are those of Client.
	Options []client.Option
}

// Connect creates a Conn from the command's flags. It sends nothing to the cluster. If newHTTPClient
// is not nil, requests use the client that it returns.
func Connect(cmd *cobra.Command, newHTTPClient func(*tls.Config, []string) *http.Client) (*Conn, error) {
	f := cmd.Flags()
	timeout, err := f.GetDuration("timeout")
	if err != nil {
		return nil, err
	}
	if timeout <= 0 {
		return nil, cmdutil.Usagef("--timeout: %v must be greater than 0", timeout)
	}
	level, err := cmdutil.OneOf(cmd, "consistency", consistencies)
	if err != nil {
		return nil, err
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
		current := reload.Login(target.login, cmd.ErrOrStderr(), login.LoadAll)
		token = []client.Option{client.WithTokenSource(func(context.Context) (string, error) { return current().Token, nil })}
		if target.storedEndpoints && newHTTPClient == nil {
			options = append(options, client.WithEndpointSource(func() []string { return current().Endpoints }))
		}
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
		return nil, endpointError(cmd, err)
	}
	return &Conn{Client: c, Cmd: cmd, Addresses: endpoints, Cloud: cloud, target: target, Options: options}, nil
}

// endpointError returns a usage error for endpoints that the client rejects. It names the flag or the
// variable that set them, if any.
func endpointError(cmd *cobra.Command, err error) error {
	if e, ok := errors.AsType[*client.Error](err); ok {
		err = &cmdutil.MessageError{Text: e.Message, Err: err}
	}
	switch {
	case cmd.Flags().Changed("endpoint"):
		return cmdutil.Usagef("--endpoint: %w", err)
	case endpointGiven(cmd):
		return cmdutil.Usagef("%s: %w", cmdutil.EndpointsVariable, err)
	}
	return cmdutil.Usagef("%w", err)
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
		return nil, cmdutil.Usagef("--endpoint: at least one is required")
	}
	return endpoints, nil
}
