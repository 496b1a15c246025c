package reload

import (
	"crypto/tls"
	"io"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/host/stall"
	"github.com/treenode/treenode/internal/reread"
)

// Value is reread.Value, with which long-running commands such as the agent pick up rotated certificates and tokens.
// A call of read that stalls causes a warning that names path.
func Value[T any](first T, path string, warnings io.Writer, read func() (T, error)) func() T {
	return reread.Value(first, func() (T, error) {
		defer stall.Watch(path, warnings)()
		return read()
	})
}

// Login returns a function that returns first, or the stored login that has replaced it. It ignores a login as
// another user or to another cluster, whose token would be useless here or must not be sent here. load must be
// login.LoadAll or a wrapper of it. Login calls load in the same way as Value calls read.
func Login(first login.Login, warnings io.Writer, load func() ([]login.Login, error)) func() login.Login {
	last := first
	path, _ := login.Path() // first was read from there
	return Value(first, path, warnings, func() (login.Login, error) {
		all, _ := load() // an unreadable login is not followed
		last = last.Successor(all)
		return last, nil
	})
}

// ClientCertificate makes the handshakes of a configuration from certs.Client get their certificate through Value. The
// certificate is stored at path.
func ClientCertificate(config *tls.Config, path string, warnings io.Writer) error {
	load := config.GetClientCertificate
	if load == nil {
		return nil
	}
	read := func() (*tls.Certificate, error) { return load(new(tls.CertificateRequestInfo)) }
	first, err := read()
	if err != nil {
		return err
	}
	current := Value(first, path, warnings, read)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return current(), nil }
	return nil
}
