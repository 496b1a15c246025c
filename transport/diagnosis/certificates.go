package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/wire"
)

// certExpiryWarning is how long before its expiry a certificate causes a warning.
const certExpiryWarning = 30 * 24 * time.Hour

// Certificates checks the expiry of the certificates that a member reports.
func Certificates(m wire.Member, now time.Time, f *Findings) {
	for _, c := range m.Certificates {
		Certificate(m, c, now, f)
	}
}

// Certificate checks the expiry of one of a member's certificates. A node with an
// expired peer certificate keeps working until its connections break; after its
// next restart it cannot reach the others.
func Certificate(m wire.Member, c wire.Certificate, now time.Time, f *Findings) {
	remaining := c.Ends.Sub(now)
	found := c.Use + " certificate ends " + c.Ends.UTC().Format("2006-01-02 15:04")
	switch {
	case remaining <= 0 && c.Use == "peer":
		f.Bad(wire.FindingFail, "certificate", m.ID, found+": it has expired, so the node can no longer connect to the other nodes", renewalAdvice(m))
	case remaining <= 0:
		f.Bad(wire.FindingFail, "certificate", m.ID, found+": it has expired", renewalAdvice(m))
	case remaining < certExpiryWarning:
		f.Bad(wire.FindingWarn, "certificate", m.ID, found, renewalAdvice(m))
	default:
		f.OK("certificate", m.ID, "%s", found)
	}
}

// renewalAdvice explains how to issue new certificates for a node, covering the
// hosts of its current ones.
func renewalAdvice(m wire.Member) string {
	if m.Invited {
		return inviteAdvice(m.ID) + ": the node reads its new certificates without a restart"
	}
	host, _, err := net.SplitHostPort(m.Peer)
	if err != nil {
		host = m.ID
	}
	hosts := host
	for _, c := range m.Certificates {
		if c.Use == "api" {
			hosts = cmp.Or(strings.Join(c.Hosts, ","), host)
		}
	}
	out := "new/" + time.Now().UTC().Format(time.DateOnly) + "/" + m.ID // a new directory, because existing files are never overwritten
	return fmt.Sprintf("on the machine with the CA keys, run `treenode cert node %s --host %s --out %s`, then `scp -p %s/* %s:/etc/treenode/certs`: the node reads them without a restart (see docs/operating/certificates.md, \"Renew a certificate\")",
		m.ID, hosts, out, out, host)
}

// hasCertificateError reports whether a member is unreachable because of a
// certificate, either its own or that of the querying node.
func hasCertificateError(m wire.Member) bool {
	return !m.Healthy && fault.Code(m.ErrorCode) == fault.CertificateRejected
}

// inviteAdvice explains how to give a node of a cluster that "treenode init" has made all that it needs.
func inviteAdvice(name string) string {
	return fmt.Sprintf("on the machine with the cluster's CA keys, run `treenode invite %s | ssh %[1]s sudo treenode join`", name)
}

// addNodeAdvice is inviteAdvice for a machine that is not a member.
func addNodeAdvice(name, address string) string {
	return fmt.Sprintf("on the machine with the cluster's CA keys, run `treenode invite %s --node %s | ssh %[1]s sudo treenode join`", name, address)
}
