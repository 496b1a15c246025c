package cli

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

const (
	healthTimeout  = 3 * time.Second
	healthBytesMax = 64 << 10
	notReady       = "not ready: "
)

func newHealth() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check that one node is ready",
		Long: "Ask one node, the first endpoint, whether it is ready: it knows a leader and has caught up. Exit\n" +
			"code 0 means yes; 4 means no, with the reason. Use it for health checks of containers: with 127.0.0.1:PORT,\n" +
			"it finds out by itself whether the node wants TLS.",
		Example: "  treenode health\n  treenode health --endpoint http://10.0.0.1:8778\n" +
			"  treenode health --endpoint https://10.0.0.1:8778 --cacert /etc/treenode/api-ca.crt",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			endpoints, err := endpointsOf(cmd)
			if err != nil {
				return err
			}
			if timeout <= 0 {
				return usage("timeout: %v is not above 0", timeout)
			}
			secure, err := clientTLS(cmd)
			if err != nil {
				return err
			}
			target := endpoints[0]
			plain := !strings.Contains(target, "://") && secure == nil // or nobody said
			if !strings.Contains(target, "://") {
				target = schemeOf(secure) + "://" + target
			}
			u, err := url.Parse(target)
			if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
				return usage("endpoint: it is neither host:port nor a URL with http:// or https://")
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			u = u.JoinPath("readyz")
			err = ready(ctx, httpClient(secure), u.String())
			if ip := net.ParseIP(u.Hostname()); err != nil && plain && ip != nil && ip.IsLoopback() {
				err = readyWithTLS(ctx, *u, err)
			}
			if err != nil {
				return &codeError{exitNotApplied, err}
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), "ready")
			return err
		},
	}
	cmd.Flags().StringSlice("endpoint", []string{endpointDefault}, "host:port or URL of the node (also $"+endpointsVariable+")")
	clientTLSFlags(cmd)
	cmd.Flags().DurationVar(&timeout, "timeout", healthTimeout, "how long to wait for the answer")
	return cmd
}

// readyWithTLS asks a node of this machine that may want TLS: the health check of an image knows
// neither that nor the authority. Nothing secret is told to whoever answers. Where nobody speaks
// TLS there, the error is that of the plain request.
func readyWithTLS(ctx context.Context, u url.URL, plain error) error {
	u.Scheme = "https"
	err := ready(ctx, httpClient(&tls.Config{InsecureSkipVerify: true}), u.String()) //nolint:gosec // see above
	if errors.As(err, new(*url.Error)) {
		return plain
	}
	return err
}

// ready is nil when the node says that it is.
func ready(ctx context.Context, c *http.Client, url string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	answer, err := c.Do(r)
	if err != nil {
		return fmt.Errorf(notReady+"%w", err)
	}
	defer answer.Body.Close() //nolint:errcheck // all that is wanted of it was read
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	var said wire.Ready
	body, err := io.ReadAll(io.LimitReader(answer.Body, healthBytesMax))
	if err != nil || json.Unmarshal(body, &said) != nil || said.Reason == "" {
		return fmt.Errorf(notReady+"status %d", answer.StatusCode)
	}
	return errors.New(notReady + treeview.Printable(said.Reason))
}
