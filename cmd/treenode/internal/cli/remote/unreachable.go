package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/internal/founding"
)

// This file finds out why a cluster can't be used, and what to do about it.

const (
	askForLogin        = "Ask an administrator for a login line, and run \"treenode login\"."
	noLoginForEndpoint = "The node uses TLS, and you are not logged in to a cluster at this address. " + askForLogin + " Or pass --cacert."
)

// proxyFor returns the proxy that the environment sets for an endpoint, or nil.
func proxyFor(endpoint string) *url.URL {
	u, err := url.Parse(endpoint)
	if err != nil {
		return nil
	}
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: u}) // on error, the request fails and says why
	return proxy
}

// failedAtProxy reports whether a proxy is used, and nothing shows that the request got past it.
func (l nodeProbe) failedAtProxy() bool {
	return l.proxy != nil && l.err != nil && !l.untrusted() && (!l.responded() || errors.As(l.err, new(statusError)))
}

func (l nodeProbe) untrusted() bool { return errors.As(l.err, new(*tls.CertificateVerificationError)) }

func (l nodeProbe) hasOtherCA() bool { return errors.As(l.err, new(x509.UnknownAuthorityError)) }

func (l nodeProbe) expired() bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](l.err)
	return ok && invalid.Reason == x509.Expired
}

// unanswered reports whether the attempt failed as it does if packets are dropped or prohibited.
func (l nodeProbe) unanswered() bool {
	netErr, ok := errors.AsType[net.Error](l.err)
	return ok && netErr.Timeout() || errors.Is(l.err, syscall.EHOSTUNREACH)
}

// UsesLoginEndpoints reports whether the session's endpoints are those of the stored login.
func (s *Session) UsesLoginEndpoints() bool { return s.target.storedEndpoints }

// TrustsInitAuthority reports whether the session's CA is one that "treenode init" has made.
func (s *Session) TrustsInitAuthority() bool {
	l, err := s.Login("", "")
	if err != nil || l.CA == "" {
		return false
	}
	all, _ := input.Certificates("ca", []byte(l.CA)) // the session was made from it
	return slices.ContainsFunc(all, func(c *x509.Certificate) bool { return founding.IsInitAuthority(c.Subject.CommonName) })
}

// CredentialHint returns advice if the probe failed because of the user's login or a node's certificate, and
// otherwise "".
func (s *Session) CredentialHint(l ProbeResult) string {
	wantsTLS := func(n nodeProbe) bool {
		return s.target.TLS == nil && errors.Is(n.err, statusError(http.StatusBadRequest))
	}
	switch {
	case slices.ContainsFunc(l, func(n nodeProbe) bool { return n.err == nil }):
	case s.target.storedCA != "" && slices.ContainsFunc(l, nodeProbe.hasOtherCA):
		return "Your login is for another cluster than the one at this address; the cluster may have been set up again. " + askForLogin
	case slices.ContainsFunc(l, nodeProbe.expired) && s.TrustsInitAuthority():
		return "A node's certificate has expired, unless this machine's clock is wrong. For each node, an administrator has to run " +
			"`treenode invite NAME | ssh NAME sudo treenode join`."
	case l.all(wantsTLS):
		return noLoginForEndpoint
	case !endpointGiven(s.Cmd) && !s.target.storedEndpoints && s.Cloud == nil && l.all(nodeProbe.refused):
		return "You are not logged in, and neither --endpoint nor " + cmdutil.EndpointsVariable + " is set. " + askForLogin
	}
	return ""
}

// hint returns advice for a probe that found no ready node, or "".
func (s *Session) hint(l ProbeResult) string {
	if hint := s.CredentialHint(l); hint != "" {
		if l.all(nodeProbe.refused) && !s.machineHasAgent() {
			hint += "\nTo start a local cluster: treenode dev"
		}
		return hint
	}
	var hosts, ports []string
	for _, n := range l {
		if u, err := url.Parse(n.endpoint); err == nil {
			hosts, ports = append(hosts, u.Hostname()), append(ports, u.Port())
		}
	}
	port := "port " + strings.Join(slices.Compact(ports), ", ")
	var hint string
	switch {
	case l.all(nodeProbe.failedAtProxy):
		return "To connect directly, add " + strings.Join(slices.Compact(hosts), ",") + " to the variables no_proxy and NO_PROXY."
	case l.all(nodeProbe.refused):
		hint = "The port is closed: no node runs there, or a firewall rejects " + port + "."
	case l.all(func(n nodeProbe) bool { return n.refused() || n.unanswered() }):
		hint = "The machine is off, its node hangs, or a firewall blocks " + port + "."
	default:
		return ""
	}
	if s.target.storedEndpoints {
		hint += "\nThese endpoints are those of your login: see \"treenode login --status\"."
	}
	return hint
}

// machineHasAgent reports whether an agent has published this machine, which then has a cluster already.
func (s *Session) machineHasAgent() bool {
	dir := cmp.Or(os.Getenv(cmdutil.EnvPrefix+"RUN_DIR"), devicelock.Default)
	if f := s.Cmd.Flags().Lookup("run-dir"); f != nil {
		dir = f.Value.String()
	}
	host, _ := devicelock.Dir(dir).Host() // an unreadable file counts as none
	return host != ""
}

// Outage returns one line on why the cluster takes no claims, with advice. It is "" if a probe finds no
// cause.
func (s *Session) Outage(ctx context.Context) string {
	l := s.Probe(ctx)
	if cause := l.Cause(); cause != "" {
		return strings.TrimSuffix(cause+". "+strings.ReplaceAll(s.hint(l), "\n", " "), ". ")
	}
	if l.all(func(n nodeProbe) bool { return n.err != nil || fault.IsDiskFull(n.ready.TroubleCode, n.ready.Reason) }) {
		return "it accepts no changes, because its disk is full or read-only. An administrator can run \"treenode doctor\" for advice."
	}
	return ""
}

// otherClusterHint returns advice if the context names the machine's cluster, and the session is for another
// one because the user has no login to that. Otherwise it returns "".
func (s *Session) otherClusterHint() string {
	c, ok := s.Cmd.Context().Value(machineClusterKey{}).(devicelock.Cluster)
	if !ok || len(c.CAs) == 0 || endpointGiven(s.Cmd) || s.Cloud != nil || fitToCluster(s.target.login, c) > 0 {
		return ""
	}
	hint := "You are not logged in to this machine's cluster, at " + strings.Join(c.Endpoints, ",") + ". "
	if s.UsesLogin() {
		hint += "Your login is for another cluster. "
	}
	return hint + askForLogin
}

// CheckMachineLogin returns an error if waiting can't help a job: the user has no login to the machine's
// cluster, and the cluster that the session has instead is not available.
func (s *Session) CheckMachineLogin(ctx context.Context) error {
	if hint := s.otherClusterHint(); hint != "" && s.Probe(ctx).all(nodeProbe.refused) {
		return cmdutil.Usagef("%s", hint)
	}
	return nil
}
