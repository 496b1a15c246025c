package runcmd

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// Nothing listens at these endpoints, and no request is sent to them.
func TestWaiterActsOnlyWithTheLoginOfTheSubmission(t *testing.T) {
	submitted := login.Login{Endpoints: []string{"127.0.0.1:1", "127.0.0.1:2"}, User: "ann", Token: "first"}
	for name, c := range map[string]struct {
		stored login.Login
		want   error
	}{
		"new token":       {login.Login{Endpoints: []string{"127.0.0.1:3", "127.0.0.1:2"}, User: "ann", Token: "second"}, nil},
		"another user":    {login.Login{Endpoints: submitted.Endpoints, User: "root", Token: "second"}, errOtherLogin},
		"another cluster": {login.Login{Endpoints: []string{"127.0.0.1:3"}, User: "ann", Token: "second"}, errOtherLogin},
	} {
		config := t.TempDir()
		t.Setenv("XDG_CONFIG_HOME", config)
		t.Setenv("TREENODE_RUN_DIR", config)
		t.Setenv("WANDB_API_KEY", "secret")
		cmd := session.AddFlags(new(cobra.Command))
		cmd.SetContext(t.Context())
		err := errors.Join(submitted.Save(), cmd.ParseFlags(nil))
		s, connectErr := session.Connect(cmd)
		if err := errors.Join(err, connectErr); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		connection, err := connectionOf(s, config)
		if err := errors.Join(err, os.RemoveAll(config+"/treenode"), c.stored.Save()); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(strings.Join(connection.Env, " "), "WANDB_API_KEY") {
			t.Error("got an unrelated variable in the connection, want only those that reach the cluster")
		}
		again, err := connectAgain(t.Context(), &connection, "")
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		if err == nil {
			again.Close()
		}
	}
}

func TestRestartedWaiterKeepsARevokedTokenRatherThanAnotherUsers(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Header.Get("X-Auth-Token") != "bobs" {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"error": {"kind": %q, "code": %q, "message": "revoked"}}`, wire.KindOf(wire.CodeUnauthenticated), wire.CodeUnauthenticated)
			return
		}
		fmt.Fprint(w, `{"user": "bob", "roles": ["user"]}`)
	}))
	defer node.Close()
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/token", []byte("bobs"), 0o600); err != nil {
		t.Fatal(err)
	}
	again, err := connectAgain(t.Context(), &waiter.Connection{
		Flags: []string{"--endpoint=" + node.URL, "--token-file=" + dir + "/token"}, Env: []string{"HOME=" + dir}, Token: "anns",
	}, "ann")
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if got := again.KeptToken(); got != "anns" {
		t.Errorf("got the kept token %q, want %q", got, "anns")
	}
}

func TestWaiterDoesNotCompareEndpointsWithTheCloudAgain(t *testing.T) {
	dir := t.TempDir()
	const unreachable = "clouds: {c: {auth: {auth_url: 'http://127.0.0.1:1', user_id: u, password: p}}}"
	t.Setenv("OS_CLIENT_CONFIG_FILE", dir+"/clouds.yaml")
	t.Setenv("TREENODE_ENDPOINTS", "127.0.0.1:2")
	cmd := session.AddFlags(new(cobra.Command))
	cmd.SetContext(t.Context())
	err := errors.Join(os.WriteFile(dir+"/clouds.yaml", []byte(unreachable), 0o600), cmd.ParseFlags([]string{"--os-cloud=c"}))
	s, connectErr := session.Connect(cmd)
	if err := errors.Join(err, connectErr); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	connection, err := connectionOf(s, dir)
	if err != nil {
		t.Fatal(err)
	}
	again, err := connectAgain(t.Context(), &connection, "")
	if err != nil {
		t.Fatalf("got %v, want a client", err)
	}
	again.Close()
}
