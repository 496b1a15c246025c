package setupcmd

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/setup"
)

// Each command saves the record, so that a later one can revoke a certificate. A revocation lasts even if the cluster is down.
func TestRevocationWhileTheClusterIsDownReachesLaterInvitations(t *testing.T) {
	home := useNewAccount(t)
	notANode := httptest.NewServer(http.NotFoundHandler())
	defer notANode.Close()
	port := notANode.Listener.Addr().(*net.TCPAddr).Port
	c, err := setup.NewCluster("ops", []setup.Node{{Name: "a", Host: "127.0.0.1", Port: port}, {Name: "b", Host: "127.0.0.2", Port: port}})
	check(t, err)
	caDir := filepath.Join(home, "ca")
	check(t, c.Create(caDir))
	run := func(out io.Writer, args ...string) error {
		cmd := NewInvite()
		cmd.SetArgs(append(args, "--ca-dir", caDir))
		cmd.SetOut(out)
		cmd.SetErr(io.Discard)
		return cmd.ExecuteContext(t.Context())
	}
	invite := func(name string) *setup.NodeSecrets {
		file, err := os.Create(filepath.Join(home, name))
		check(t, err)
		defer file.Close()
		check(t, file.Chmod(0o644))
		check(t, run(file, name))
		info, err := file.Stat()
		check(t, err)
		if info.Mode() != 0o600 {
			t.Errorf("got an invitation with the mode %04o, want 0600", info.Mode())
		}
		text, err := os.ReadFile(file.Name())
		check(t, err)
		inv, err := setup.ReadInvitation(bytes.NewReader(text))
		check(t, err)
		return inv.Node
	}
	contentOf := func(text string) []byte {
		block, _ := pem.Decode([]byte(text))
		if block == nil {
			t.Fatalf("got %q, want a PEM block", text)
		}
		return block.Bytes
	}

	stolen, err := x509.ParseCertificate(contentOf(invite("b").PeerCert))
	check(t, err)
	if err := run(io.Discard, "b", "--revoke"); err == nil {
		t.Error("got no error, want one, because the cluster has not removed the machine")
	}
	list, err := x509.ParseRevocationList(contentOf(invite("a").PeerCRL))
	check(t, err)
	if got := list.RevokedCertificateEntries; len(got) != 1 || got[0].SerialNumber.Cmp(stolen.SerialNumber) != 0 {
		t.Errorf("got the revocations %+v, want only that of the certificate %v", got, stolen.SerialNumber)
	}
}
