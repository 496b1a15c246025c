package servecmd

import (
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/server"
)

// addTLSFlags adds the certificate flags of serve. The files are reloaded when they change.
func addTLSFlags(f *pflag.FlagSet, c *server.Config) {
	f.StringVar(&c.TLS.Cert, "tls-cert", "", "PEM file with the API's certificate and intermediate CAs; all TLS files are "+
		"reloaded when they change")
	f.StringVar(&c.TLS.Key, "tls-key", "", "PEM file with the key for --tls-cert")
	f.StringVar(&c.TLS.ClientCA, "tls-client-ca", "", "PEM file with the CAs of clients' certificates; clients may still connect without a certificate")
	f.StringVar(&c.PeerTLS.CA, "peer-ca", "", "PEM file with the CAs of the nodes' certificates, for mutual TLS on the peer port")
	f.StringVar(&c.PeerTLS.Cert, "peer-cert", "", "PEM file with this node's certificate, which names its node id (see \"treenode cert node\")")
	f.StringVar(&c.PeerTLS.Key, "peer-key", "", "PEM file with the key for --peer-cert")
	f.StringVar(&c.JoinTokenFile, "join-token-file", "", "file with the token that lets this new node join a cluster (see \"treenode cluster token new\")")
	f.BoolVar(&c.RequireJoinToken, "join-token-required", true, "with --peer-cert: require a join token from new nodes; use the "+
		"same value on all nodes")
	f.StringVar(&c.PeerTLS.CRL, "peer-crl", "", "file with revocation lists of the nodes' CAs, PEM or DER")
}
