package remote

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// probeTimeout limits a readiness probe.
const probeTimeout = 1500 * time.Millisecond

// ProbeResult holds the readiness of each of the command's endpoints.
type ProbeResult []nodeProbe

type nodeProbe struct {
	endpoint string
	ready    wire.Ready // the node's response, if any
	proxy    *url.URL   // nil for a direct connection
	err      error      // nil if the node is ready
}

// responded reports whether the node sent any response.
func (l nodeProbe) responded() bool {
	var urlErr *url.Error
	return !errors.As(l.err, &urlErr)
}

// Probe checks the readiness of all endpoints concurrently.
func (c *Conn) Probe(ctx context.Context) ProbeResult {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	tlsConfig := c.target.TLS
	httpClient := HTTPClient(tlsConfig)
	defer httpClient.CloseIdleConnections()
	saved := savedState(c.target.memberCache, c.Addresses)
	addresses := slices.Concat(saved.Nodes(c.Addresses))
	all := make(ProbeResult, len(addresses))
	var wg sync.WaitGroup
	for i, e := range addresses {
		cluster := saved.Cluster
		if slices.Contains(c.Addresses, e) { // the client may follow another cluster there
			cluster = ""
		}
		if !strings.Contains(e, "://") {
			e = Scheme(tlsConfig) + "://" + e
		}
		wg.Go(func() {
			all[i] = nodeProbe{endpoint: e, proxy: proxyFor(e)}
			all[i].ready, all[i].err = checkReady(ctx, httpClient, strings.TrimRight(e, "/")+"/readyz", cluster)
		})
	}
	wg.Wait()
	return all
}

// Unready returns the endpoints at which a node says that it is not ready, and those that do not respond.
// It returns none if any node is ready.
func (l ProbeResult) Unready() (running, silent []string) {
	for _, n := range l {
		switch {
		case n.err == nil:
			return nil, nil
		case n.ready.Reason != "":
			running = append(running, n.endpoint)
		case !n.responded():
			silent = append(silent, n.endpoint)
		}
	}
	return running, silent
}

// AllRefused reports whether every endpoint refused the connection.
func (l ProbeResult) AllRefused() bool {
	return l.all(nodeProbe.refused)
}

func (l nodeProbe) refused() bool { return l.proxy == nil && errors.Is(l.err, syscall.ECONNREFUSED) }

func (l nodeProbe) hasOtherCluster() bool { return errors.Is(l.err, errOtherCluster) }

func (l nodeProbe) hasWrongPath() bool { return errors.As(l.err, new(pathError)) }

// all reports whether there are probes, and f is true for each.
func (l ProbeResult) all(f func(nodeProbe) bool) bool {
	return len(l) > 0 && !slices.ContainsFunc(l, func(n nodeProbe) bool { return !f(n) })
}

// nodeUnresponsive is the Cause if the only endpoint does not respond.
const nodeUnresponsive = "the node is not responding"

// Cause summarizes why the cluster is unavailable. It returns "" if any node is ready.
func (l ProbeResult) Cause() string {
	responding, leaderless := 0, false
	for _, n := range l {
		if n.err == nil {
			return ""
		}
		if n.responded() {
			responding++
			leaderless = leaderless || n.ready.NoLeader()
		}
	}
	verb := "answer"
	if responding == 1 {
		verb = "answers"
	}
	switch {
	case len(l) == 0:
		return ""
	case l.all(nodeProbe.hasWrongPath):
		return l[0].err.Error()
	case l.all(nodeProbe.failedAtProxy):
		return "no node can be reached through the proxy " + l[0].proxy.Host
	case !leaderless && slices.ContainsFunc(l, nodeProbe.hasOtherCluster):
		return "another cluster responds at a node's address"
	case responding == 0 && slices.ContainsFunc(l, nodeProbe.untrusted):
		return "the node's certificate is not trusted"
	case responding == 0 && len(l) == 1:
		return nodeUnresponsive
	case responding == 0:
		return fmt.Sprintf("none of %d nodes answers", len(l))
	case leaderless && len(l) == 1:
		return "no leader"
	case leaderless:
		return fmt.Sprintf("no leader: %d of %d nodes %s", responding, len(l), verb)
	case len(l) == 1:
		return "the node is not ready"
	default:
		return fmt.Sprintf("no node is ready: %d of %d %s", responding, len(l), verb)
	}
}

// Details returns one line per node.
func (l ProbeResult) Details() string {
	var b strings.Builder
	for _, n := range l {
		why := n.err.Error()
		if urlErr, ok := errors.AsType[*url.Error](n.err); ok {
			why = urlErr.Err.Error() // the rest repeats the endpoint
			if urlErr.Timeout() {
				why = "timed out"
			}
		}
		fmt.Fprintf(&b, "\n  %s: %s", n.endpoint, treeview.Printable(why))
	}
	return b.String()
}

// WrongPath returns the cause of err if that is an endpoint that ends in /v1 or /ui, and otherwise "".
// Such an endpoint cannot be rejected in advance, because a proxy may serve a node below any path.
func (c *Conn) WrongPath(err error) string {
	if err == nil || cmdutil.ExitCode(err) == cmdutil.ExitUsage || !slices.ContainsFunc(c.Addresses, endsInAPIOrPage) {
		return ""
	}
	probes := c.Probe(c.Cmd.Context())
	i := slices.IndexFunc(probes, nodeProbe.hasWrongPath)
	code := client.CodeOf(err)
	lacksRoute := code == wire.CodeNotFound || code == wire.CodeMethodNotAllowed
	// Commands reword some errors, and a proxy may hide only /readyz. So the path is blamed for an error with
	// another code only if nothing suggests that a node has been reached.
	reachedNone := probes.Cause() != "" && c.Index() == 0 && !client.IsUnknown(err)
	if i < 0 || (!lacksRoute && !reachedNone) {
		return ""
	}
	return probes[i].err.Error()
}
