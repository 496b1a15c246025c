package clustercmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// doctorAsk bounds each question to a node.
const doctorAsk = 3 * time.Second

// examineCluster asks every endpoint what it is, the cluster that most of them belong to for
// its members, and then each of those.
func examineCluster(ctx context.Context, s *remote.Session, f *findings) {
	all := askEndpoints(ctx, s)
	ctx, c, err := fetchMembers(ctx, s, all)
	if err != nil {
		found, fix := hidden(err, s.Addresses...)
		for _, e := range all {
			if e.err == nil && e.told.State == "down" {
				whyDown(e.told, f)
				found, fix = "no node that answers is ready", "see what is said of each"
			}
		}
		f.Bad(failing, "cluster", "", cmp.Or(found, "no node answers: "+err.Error()),
			cmp.Or(fix, "look at the nodes themselves: is the process up (systemctl status treenode), is --endpoint right, does a firewall stand between"))
		return
	}
	f.OK("cluster", c.ClusterID, "%s answers, term %d, committed to %d", c.NodeID, c.Term, c.Commit)
	examineEndpoints(all, c, f)
	diagnosis.Cluster(c, f)
	if len(c.Members) == 0 {
		return
	}
	var reached []memberDigest
	for _, m := range c.Members {
		diagnosis.Member(m, c.Commit, f)
		diagnosis.Certificates(m, time.Now(), f)
		if m.API != "" && examineNode(ctx, s, m, f) {
			reached = append(reached, memberDigest{ID: m.ID, API: m.API})
		}
	}
	examineDigests(ctx, s, reached, f)
	examineNames(ctx, s, f)
}

// examineNode asks a member itself, and reports whether it answers as one. One that the others
// can't reach may say why.
func examineNode(ctx context.Context, s *remote.Session, m wire.Member, f *findings) bool {
	ask, cancel := context.WithTimeout(client.WithEndpoint(ctx, m.API), doctorAsk)
	defer cancel()
	own, err := s.Cluster(ask)
	if !m.Healthy {
		if err == nil && own.NodeID == m.ID && !isEndpoint(s, m.API) {
			whyDown(own, f)
		}
		return false
	}
	found, fix := hidden(err, m.API)
	switch {
	case found != "":
		f.Bad(failing, "api", m.ID, "the other nodes reach it, but from here "+found, fix)
	case err != nil:
		f.Bad(failing, "api", m.ID, m.API+" does not answer here: "+err.Error(),
			"clients that find this node there fail too: check --listen, --advertise and what stands between")
	case own.Trouble != "":
		diagnosis.Trouble(m.ID, own.Trouble, f)
	default:
		f.OK("api", m.ID, "%s answers", m.API)
	}
	diagnosis.Lately(m.ID, own, f)
	if len(m.Certificates) == 0 {
		examineCertificates(ask, s, m, f)
	}
	return err == nil
}

// isEndpoint reports whether a node was asked already, as one of those given.
func isEndpoint(s *remote.Session, api string) bool { return slices.Contains(s.Addresses, api) }

// examineCertificates finds out when those of a node end whose older program does not tell it:
// by its metrics, and by what its API shows.
func examineCertificates(ctx context.Context, s *remote.Session, m wire.Member, f *findings) {
	if text, err := s.Metrics(ctx); err == nil {
		for _, found := range expiry.FindAllSubmatch(text, -1) {
			if seconds, err := strconv.ParseFloat(string(found[2]), 64); err == nil && string(found[1]) != "api" {
				diagnosis.Certificate(m, wire.Certificate{Use: string(found[1]), Ends: time.Unix(int64(seconds), 0)}, time.Now(), f)
			}
		}
	}
	u, err := url.Parse(m.API)
	if err != nil || u.Scheme != "https" {
		return
	}
	// Whether it is trusted is the business of those that talk to it.
	dialer := tls.Dialer{NetDialer: &net.Dialer{}, Config: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // nothing is sent
	conn, err := dialer.DialContext(ctx, "tcp", u.Host)
	if err != nil {
		f.Bad(failing, "certificate", m.ID, "no TLS: "+err.Error(), "check --tls-cert and --tls-key of that node")
		return
	}
	defer func() { _ = conn.Close() }()
	secured, ok := conn.(*tls.Conn)
	if !ok || len(secured.ConnectionState().PeerCertificates) == 0 {
		return
	}
	diagnosis.Certificate(m, wire.Certificate{Use: "api", Ends: secured.ConnectionState().PeerCertificates[0].NotAfter}, time.Now(), f)
}

// expiry is the metric that says when a certificate ends.
var expiry = lazyregexp.New(`(?m)^treenode_certificate_expiry_timestamp_seconds\{use="([a-z]+)"\} (\S+)$`)

// examineDigests compares the states of the members at one index.
func examineDigests(ctx context.Context, s *remote.Session, members []memberDigest, f *findings) {
	if len(members) == 0 {
		return // that was told already
	}
	ask, cancel := context.WithTimeout(ctx, 2*doctorAsk)
	defer cancel()
	newest, err := s.Digest(client.WithConsistency(ask, wire.Linearizable))
	if err != nil {
		f.Bad(failing, "digest", "", "no linearizable read: "+err.Error(), "see the checks above")
		return
	}
	switch err := compareDigests(ask, s, newest.Index, members); cmdutil.ExitCode(err) {
	case cmdutil.ExitOK:
		f.OK("digest", "", "%s with the same state", render.Count(int64(len(members)), "member"))
	case cmdutil.ExitFailure:
		f.Bad(failing, "digest", "", err.Error(),
			"stop the nodes that differ from most (treenode cluster digest) and compare directories with \"treenode inspect\"")
	default:
		f.Bad(warning, "digest", "", err.Error(), "try again when less is written, or look at the nodes that did not answer")
	}
}
