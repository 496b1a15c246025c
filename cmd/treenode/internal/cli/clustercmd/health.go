package clustercmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/internal/redial"
)

const healthTimeout = 3 * time.Second

// NewHealth returns the "health" command.
func NewHealth() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check that one node is ready",
		Long: "Check whether the first endpoint is ready: it knows a leader and has caught up. Exit code 0 means yes; 4 means " +
			"no, with the reason. Use it for container health checks: with 127.0.0.1:PORT, it detects whether the node uses " +
			"TLS.",
		Example: "  treenode health\n  treenode health --endpoint http://10.0.0.1:8778\n" +
			"  treenode health --endpoint https://10.0.0.1:8778 --cacert ~/api-ca.crt",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			found, err := remote.FindTarget(cmd, true)
			if err != nil {
				return err
			}
			if timeout <= 0 {
				return cmdutil.Usagef("--timeout: %v must be greater than 0", timeout)
			}
			target, tlsConfig := found.Nodes()[0], found.TLS
			plain := !strings.Contains(target, "://") && tlsConfig == nil // the user chose no scheme
			if !strings.Contains(target, "://") {
				target = remote.Scheme(tlsConfig) + "://" + target
			}
			u, err := url.Parse(target)
			isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
			if !isHTTP || u.Host == "" {
				return cmdutil.Usagef("--endpoint: must be host:port or an http:// or https:// URL")
			}
			prepareNames(cmd.Context(), cmd, target)
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			u = u.JoinPath("readyz")
			err = remote.CheckReady(ctx, remote.HTTPClient(tlsConfig), u.String())
			if ip := net.ParseIP(u.Hostname()); err != nil && plain && ip != nil && ip.IsLoopback() {
				err = readyWithTLS(ctx, *u, err)
			}
			if err != nil {
				return &cmdutil.CodeError{Code: cmdutil.ExitNotApplied, Err: err}
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), "ready")
			return err
		},
	}
	cmd.Flags().StringSlice("endpoint", []string{remote.DefaultEndpoint}, "host:port or URL of the node (also $"+cmdutil.EndpointsVariable+")")
	remote.AddTLSFlags(cmd)
	cmd.Flags().DurationVar(&timeout, "timeout", healthTimeout, "how long to wait for the response")
	return cmd
}

// prepareNames keeps a slow name server from using up a short default timeout. A --timeout includes the look-ups.
func prepareNames(ctx context.Context, cmd *cobra.Command, endpoints ...string) {
	if !cmd.Flags().Changed("timeout") {
		redial.Prepare(ctx, endpoints...)
	}
}

// readyWithTLS retries a loopback health check over TLS, because an image's health check knows
// neither the scheme nor the CA. Verification is skipped; no secrets are sent. If the port does not
// speak TLS, it returns plain, the first error.
func readyWithTLS(ctx context.Context, u url.URL, plain error) error {
	u.Scheme = "https"
	err := remote.CheckReady(ctx, remote.HTTPClient(&tls.Config{InsecureSkipVerify: true}), u.String()) //nolint:gosec // see above
	if errors.As(err, new(*url.Error)) {
		return plain
	}
	return err
}
