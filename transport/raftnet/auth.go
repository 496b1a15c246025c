package raftnet

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/treenode/treenode/internal/fault"
)

// errNotPeerCert reports a certificate that does not name a node.
var errNotPeerCert = fault.Mark(fault.CertificateRejected, errors.New("the certificate is not a peer certificate"))

// adoptTLS switches a connection to TLS after the TLS handshake. If peers are
// authenticated, it records the peer's node ID, and fails if want is set and
// differs.
func (n *Net) adoptTLS(l *trackedConn, conn *tls.Conn, want string) error {
	var peer string
	var chain []*x509.Certificate
	if n.config.PeerName != nil {
		if chain = conn.ConnectionState().PeerCertificates; len(chain) == 0 {
			return errNotPeerCert
		}
		ok := false
		if peer, ok = n.config.PeerName(chain[0]); !ok || peer == "" {
			return errNotPeerCert
		}
		if want != "" && peer != want {
			return fmt.Errorf("the node at that address is %q, not the expected %q", peer, want)
		}
	}
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	l.Conn = conn
	l.peer = peer
	l.chain = chain
	return nil
}

// Recheck closes the connections whose certificate chains are no longer trusted.
func (n *Net) Recheck(trusted func(chain []*x509.Certificate) error) {
	n.closeConns(func(l *trackedConn) bool { return l.chain != nil && trusted(l.chain) != nil })
}

// oneLine makes an error message, which may contain untrusted text, safe for a
// single log line.
func oneLine(text string) string {
	return truncateMessage(strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' {
			return ' '
		}
		return r
	}, printable([]byte(text))))
}
