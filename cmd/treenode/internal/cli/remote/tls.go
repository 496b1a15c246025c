package remote

import (
	"crypto/tls"
	"net/http"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/reload"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/transport/certs"
)

// AddTLSFlags adds the client TLS flags to cmd and its subcommands.
func AddTLSFlags(cmd *cobra.Command) { addTLSFlags(cmd.PersistentFlags()) }

func addTLSFlags(f *pflag.FlagSet) {
	f.String("cacert", "", "PEM file with the CAs that signed the nodes' certificates (default: the system's); host:port then means https")
	f.String("cert", "", "PEM file with this client's certificate")
	f.String("key", "", "PEM file with the client certificate's key")
}

// TLSConfig builds a TLS configuration from the flags. It returns nil if none is set.
func TLSConfig(cmd *cobra.Command) (*tls.Config, error) { return settingsOf(cmd).tlsConfig() }

func (s *Settings) tlsConfig() (*tls.Config, error) {
	var files [3]string
	for i, flag := range []string{"cacert", "cert", "key"} {
		var err error
		files[i], err = s.flags.GetString(flag)
		if err != nil {
			return nil, err
		}
	}
	if files == [3]string{} {
		return nil, nil //nolint:nilnil // plain text, or the system's CAs
	}
	config, err := certs.Client(files[0], files[1], files[2])
	if err == nil {
		err = reload.ClientCertificate(config, files[1], s.warnings)
	}
	if err != nil {
		return nil, cmdutil.Usagef("%w", err)
	}
	return config, nil
}

// Scheme returns the default URL scheme for endpoints.
func Scheme(config *tls.Config) string {
	if config != nil {
		return "https"
	}
	return "http"
}

// HTTPClient returns an HTTP client that uses config, which may be nil.
func HTTPClient(config *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: new(redial.Dialer).DialContext, TLSClientConfig: config}}
}
