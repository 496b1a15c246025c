package reload

import (
	"bufio"
	"crypto/tls"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/host/stall"
	"github.com/treenode/treenode/internal/reread"
	"github.com/treenode/treenode/transport/certs"
)

func TestReplacedLoginIsPickedUp(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		first := login.Login{Endpoints: []string{"a:1"}, User: "eva", Token: "first"}
		source := Login(first, io.Discard, login.LoadAll)
		for _, c := range []struct{ endpoint, user, token, want string }{
			{"b:1", "eva", "other-cluster", "first"},
			{"a:1", "bob", "other-user", "first"},
			{"a:1", "eva", "second", "second"},
		} {
			if err := (login.Login{Endpoints: []string{c.endpoint}, User: c.user, Token: c.token}).Save(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(reread.Interval)
			if got := source().Token; got != c.want {
				t.Errorf("after a login with the token %q: got %q, want %q", c.token, got, c.want)
			}
		}
	})
}

func TestLoginFollowsOnlyItsOwnClusterToOtherEndpoints(t *testing.T) {
	lab, err := certs.NewAuthority("treenode abcdefgh API", time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		ca, nextCA, token string
		want              bool
	}{
		"new endpoints":                  {"shared", "shared", "first", true},
		"another cluster of a shared CA": {"shared", "shared", "second", false},
		"a new line of the same lab":     {string(lab.Cert), string(lab.Cert), "second", true},
		"another CA":                     {"shared", string(lab.Cert), "first", false},
		"no CA":                          {"", "", "first", false},
	} {
		old := login.Login{Endpoints: []string{"a:1"}, CA: test.ca, User: "eva", Token: "first"}
		next := login.Login{Endpoints: []string{"b:1"}, CA: test.nextCA, User: "eva", Token: test.token}
		if got := old.Successor([]login.Login{next}).Endpoints[0] == "b:1"; got != test.want {
			t.Errorf("%s: got followed: %t, want %t", name, got, test.want)
		}
	}
}

func TestValueDoesNotWaitForAFileThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warned, warnings := io.Pipe()
		file := make(chan string)
		current := Value("first", "/home/eva/token", warnings, func() (string, error) { return <-file, nil })
		time.Sleep(reread.Interval)
		for _, limit := range []time.Duration{stall.Timeout, 0, 0} {
			began := time.Now()
			if got, took := current(), time.Since(began); got != "first" || took > limit {
				t.Errorf("while the file hangs: got %q after %v, want \"first\" within %v", got, took, limit)
			}
			time.Sleep(reread.Interval)
		}
		if line, _ := bufio.NewReader(warned).ReadString('\n'); !strings.HasPrefix(line, stall.WarningPrefix+"/home/eva/token ") {
			t.Errorf("got the warning %q, want one that names the file's server", line)
		}
		file <- "second" // a second call of read would remain blocked, and fail the test
		synctest.Wait()
		if got := current(); got != "second" {
			t.Errorf("after the hang: got %q, want \"second\"", got)
		}
	})
}

func TestHandshakeDoesNotWaitForACertificateThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, file := new(tls.Certificate), make(chan *tls.Certificate, 1)
		defer close(file)
		file <- first
		config := &tls.Config{GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return <-file, nil }}
		if err := ClientCertificate(config, "eva.crt", io.Discard); err != nil {
			t.Fatal(err)
		}
		time.Sleep(reread.Interval)
		if got, err := config.GetClientCertificate(nil); got != first || err != nil {
			t.Errorf("got %p, %v; want the first certificate, %p", got, err, first)
		}
	})
}
