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
	"slices"
	"strings"
	"syscall"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds out why a cluster can't be used, and what to do about it.

const askForLogin = "Ask an administrator for a login line, and run \"treenode login\"."

// LookupAdvice returns advice if DNS has not resolved the name of one of the endpoints, and otherwise "".
func LookupAdvice(endpoints ...string) string {
	for _, e := range endpoints {
		if new(redial.Dialer).Unresolved(e) && proxyFor(e) == nil {
			return "DNS has not resolved " + redial.HostOf(e) + ": check the name, and that the name servers in /etc/resolv.conf respond"
		}
	}
	return ""
}

// NoLoginForEndpoint returns the advice for a plain HTTP request to a node that uses TLS.
func NoLoginForEndpoint() string {
	return "The node uses TLS, and you are not logged in to a cluster at this address. " + loginAdvice() + " Or pass --cacert."
}

// loginAdvice returns what a user without a login should do.
func loginAdvice() string {
	if _, err := login.Path(); err != nil {
		return "HOME is not set, so a stored login can't be found: set HOME to the home directory of the user who has logged in."
	}
	return askForLogin
}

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
	timedOut := ok && netErr.Timeout()
	return timedOut || errors.Is(l.err, syscall.EHOSTUNREACH)
}

// UsesLoginEndpoints reports whether the connection's endpoints are those of the stored login.
func (c *Conn) UsesLoginEndpoints() bool { return c.target.storedEndpoints }

// TrustsInitAuthority reports whether the connection's CA is one that "treenode init" has made.
func (c *Conn) TrustsInitAuthority() bool {
	l, err := c.Login("", "")
	return err == nil && founding.HasInitAuthority(l.CA)
}

// CredentialHint returns advice if the probe failed because of the user's login or a node's certificate, and
// otherwise "".
func (c *Conn) CredentialHint(l ProbeResult) string {
	switch {
	case slices.ContainsFunc(l, func(n nodeProbe) bool { return n.err == nil }):
	case c.target.storedCA != "" && slices.ContainsFunc(l, nodeProbe.hasOtherCA):
		return "Your login is for another cluster, not the one at this address; the cluster may have been set up again. " + askForLogin
	case slices.ContainsFunc(l, nodeProbe.expired) && c.TrustsInitAuthority():
		return "A node's certificate has expired, or this machine's clock is wrong. To renew the certificates, an administrator runs this for each node: " +
			"`treenode invite NAME | ssh NAME sudo treenode join`."
	case l.all(c.wantsTLS):
		return NoLoginForEndpoint()
	case !settingsOf(c.Cmd).endpointGiven() && !c.target.storedEndpoints && c.Cloud == nil && l.all(nodeProbe.refused):
		return "You are not logged in, and neither --endpoint nor " + cmdutil.EndpointsVariable + " is set. " + loginAdvice()
	}
	return ""
}

// wantsTLS reports whether a node has rejected a request because it was in plain text.
func (c *Conn) wantsTLS(n nodeProbe) bool {
	return c.target.TLS == nil && errors.Is(n.err, statusError(http.StatusBadRequest))
}

// CheckTrust returns an error if waiting can't help a job, because the connection lacks the CA of the nodes. A
// certificate that has expired does not count: the machine's clock may be wrong at boot.
func (c *Conn) CheckTrust(ctx context.Context) error {
	l := c.Probe(ctx)
	lacksCA := func(n nodeProbe) bool { return n.hasOtherCA() || c.wantsTLS(n) }
	if c.target.TLS == nil || c.target.TLS.RootCAs == nil {
		// Without any CA, the nodes that are down would be no better.
		l = slices.DeleteFunc(l, func(n nodeProbe) bool { return n.refused() || n.unanswered() })
	}
	if !l.all(lacksCA) {
		return nil
	}
	if hint := c.CredentialHint(l); hint != "" {
		return cmdutil.Usagef("%s", hint)
	}
	return cmdutil.Usagef("%s. %s Or pass the cluster's CA with --cacert.", l.Cause(), loginAdvice())
}

// Faults returns a finding, with its remedy, for each node that names a fault as the reason why it is not ready.
// That needs no token, which a node without its data could not verify.
func (c *Conn) Faults(l ProbeResult) (all diagnosis.Findings) {
	for _, n := range l {
		if n.err == nil || n.ready.Reason == "" || n.ready.TroubleCode == "" {
			continue
		}
		// The response does not have the node's name.
		m := wire.Member{ID: "NAME", API: n.endpoint, Trouble: treeview.Printable(n.ready.Reason), TroubleCode: n.ready.TroubleCode, Invited: c.TrustsInitAuthority()}
		diagnosis.TroubleOf(m, &all)
		all[len(all)-1].About = n.endpoint
	}
	return all
}

// hint returns advice for a probe that found no ready node, or "".
func (c *Conn) hint(l ProbeResult) string {
	if hint := c.CredentialHint(l); hint != "" {
		if l.all(nodeProbe.refused) && !c.machineHasAgent() {
			hint += "\nTo start a local cluster: treenode dev"
		}
		return hint
	}
	if i := slices.IndexFunc(l, nodeProbe.hasOtherCluster); i >= 0 {
		remedy := "invite this machine again, or change its agent's endpoints."
		if c.target.storedEndpoints {
			remedy = "run: treenode login --set-endpoints " + bareEndpoint(l[i].endpoint)
		}
		return "If your cluster was restored or recovered at " + l[i].endpoint + ", " + remedy
	}
	if faults := c.Faults(l); len(faults) > 0 {
		return "Remedy for " + faults[0].About + ": " + faults[0].Fix + "."
	}
	var hosts, ports []string
	var lookupAdvice string
	for _, n := range l {
		lookupAdvice = cmp.Or(lookupAdvice, LookupAdvice(n.endpoint))
		if u, err := url.Parse(n.endpoint); err == nil {
			hosts, ports = append(hosts, u.Hostname()), append(ports, u.Port())
		}
	}
	port := "port " + strings.Join(slices.Compact(ports), ", ")
	var hint string
	switch {
	case l.all(nodeProbe.failedAtProxy):
		return "To connect directly, add " + strings.Join(slices.Compact(hosts), ",") + " to the variables no_proxy and NO_PROXY."
	case lookupAdvice != "" && !slices.ContainsFunc(l, nodeProbe.responded):
		hint = lookupAdvice + "."
	case l.all(nodeProbe.refused):
		hint = "The port is closed: no node runs there, or a firewall rejects " + port + "."
	case l.all(func(n nodeProbe) bool { return n.refused() || n.unanswered() }):
		hint = "The node's machine is off, the node is stuck, or a firewall blocks " + port + "."
	default:
		return ""
	}
	if c.target.storedEndpoints {
		hint += "\nThese endpoints come from your stored login: see \"treenode login --status\". If the nodes have moved, name one with \"treenode login --set-endpoints\"."
	}
	return hint
}

// machineHasAgent reports whether an agent has published this machine, which then has a cluster already.
func (c *Conn) machineHasAgent() bool {
	host, _ := devicelock.Dir(settingsOf(c.Cmd).runDir()).Host() // an unreadable file counts as none
	return host != ""
}

// Outage returns one line on why the cluster takes no claims, with advice. It is "" if a probe finds no
// cause.
func (c *Conn) Outage(ctx context.Context) string {
	l := c.Probe(ctx)
	if cause := l.Cause(); cause != "" {
		if faults := c.Faults(l); len(faults) > 0 {
			cause += ": " + faults[0].Found
		}
		return strings.TrimSuffix(cause+". "+strings.ReplaceAll(c.hint(l), "\n", " "), ". ")
	}
	if l.all(func(n nodeProbe) bool { return n.err != nil || fault.Code(n.ready.TroubleCode).IsDiskFull() }) {
		return "it accepts no changes, because its disk is full or read-only. An administrator can run \"treenode doctor\" for advice."
	}
	return ""
}

// OtherClusterHint returns advice if the context names the machine's cluster, and the connection is for another
// one because the user has no login to that. Otherwise it returns "".
func (c *Conn) OtherClusterHint() string {
	machine, ok := c.Cmd.Context().Value(machineClusterKey{}).(devicelock.Cluster)
	if !ok || len(machine.CAs) == 0 || settingsOf(c.Cmd).endpointGiven() || c.Cloud != nil || fitToCluster(c.target.login, machine) > 0 {
		return ""
	}
	hint := "You are not logged in to this machine's cluster, at " + strings.Join(machine.Endpoints, ",") + ". "
	if c.UsesLogin() {
		hint += "Your login is for another cluster. "
	}
	return hint + loginAdvice()
}

// CheckMachineLogin returns an error if waiting can't help a job: the user has no login to the machine's
// cluster, and the cluster that the connection has instead is not available.
func (c *Conn) CheckMachineLogin(ctx context.Context) error {
	if hint := c.OtherClusterHint(); hint != "" && c.Probe(ctx).all(nodeProbe.refused) {
		return cmdutil.Usagef("%s", hint)
	}
	return nil
}

// DiagnoseUnavailable probes the nodes to explain why a request got no definite response. It
// returns a summary with one line per node, and advice after a newline. Both are "" if the probe finds
// no cause.
func (c *Conn) DiagnoseUnavailable(failed *client.Error) (why, hint string) {
	switch failed.Code {
	case wire.CodeNoLeader, wire.CodeNotReady, wire.CodeDeadline, wire.CodeOutcomeUnknown:
	default:
		return "", ""
	}
	if c.Client == nil {
		return "", ""
	}
	// Probe even after an interrupt: the user wants to know what the command was waiting for.
	l := c.Probe(context.WithoutCancel(c.Cmd.Context()))
	cause := l.Cause()
	if cause == "" {
		return "", ""
	}
	if hint = c.hint(l); hint != "" {
		hint = "\n" + hint
	}
	return cause + l.Details() + "\n  ", hint
}
