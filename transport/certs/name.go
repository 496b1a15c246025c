package certs

import (
	"crypto/x509"
	"net/url"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

const (
	peerScheme = "treenode"
	peerHost   = "peer"
)

var nodeIDPattern = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// PeerURI returns the URI that identifies a node in its peer certificate.
func PeerURI(nodeID string) *url.URL {
	return &url.URL{Scheme: peerScheme, Host: peerHost, Path: "/" + nodeID}
}

// PeerName reports whether cert is a peer certificate, and returns its node ID. The
// ID is empty, and the certificate unusable, if its peer URI is malformed or it has
// several.
func PeerName(cert *x509.Certificate) (id string, ok bool) {
	names := 0
	for _, u := range cert.URIs {
		if !strings.EqualFold(u.Scheme, peerScheme) || !strings.EqualFold(u.Host, peerHost) {
			continue
		}
		names++
		id = strings.TrimPrefix(u.Path, "/")
		if u.String() != PeerURI(id).String() || !nodeIDPattern.MatchString(id) {
			id = ""
		}
	}
	if names > 1 {
		id = ""
	}
	return id, names > 0
}
