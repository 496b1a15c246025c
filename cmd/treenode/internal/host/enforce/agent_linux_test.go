package enforce

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/guard"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi/nvsmitest"
	"github.com/treenode/treenode/transport/wire"
)

// startAgent starts an agent without a cluster. Its guard responds with the caller's identity.
func startAgent(t *testing.T) *Agent {
	t.Helper()
	dir := t.TempDir()
	a := &Agent{RunDir: dir, Guard: filepath.Join(dir, "guard"), Root: "/"}
	a.smi.Program = nvsmitest.New(t, nvsmitest.Card{
		Address: "0000:01:00.0", UUID: "GPU-a", Processes: nvsmitest.Process(os.Getpid(), "C", "/usr/bin/python --token=secret", -1),
	}).Program
	listener, err := net.Listen("unix", a.Guard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			req, _ := guard.Receive[guard.Request](conn)
			guard.Respond(conn, guard.Response{Jobs: req.PID, MemoryBytes: uint64(req.UID)})
		}
	}()
	if err := a.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestAgentSendsTheCallersPIDAndUIDToTheGuard(t *testing.T) {
	a := startAgent(t)
	resp, err := call(t.Context(), a.RunDir, request{Op: guard.OpKill}, 0)
	if err != nil || resp.Jobs != os.Getpid() || resp.MemoryBytes != uint64(os.Getuid()) {
		t.Errorf("got %+v, %v, want this process and user", resp, err)
	}
}

func TestAgentRejects(t *testing.T) {
	a := startAgent(t)
	for want, req := range map[string]map[string]string{
		"unknown field":      {"op": "probe", "pid": "1"},
		"unknown operation":  {"op": "sweep"},
		"by its UUID":        {"op": "admit", "claim": "train"},
		"at most 4096 bytes": {"op": "admit", "claim": strings.Repeat("a", 1<<20)},
	} {
		resp, err := guard.Call[response](t.Context(), SocketPath(a.RunDir), req)
		if err != nil || !strings.Contains(resp.Error, want) {
			t.Errorf("got %+v, %v, want an error with %q", resp, err, want)
		}
	}
}

func TestOnlyOpenRequestsCountTowardsTheLimitOfTheirUser(t *testing.T) {
	a, uid := startAgent(t), uint32(os.Getuid())
	wantBusy := func(op guard.Op, want bool) {
		t.Helper()
		resp, err := guard.Call[response](t.Context(), SocketPath(a.RunDir), request{Op: op})
		if err != nil || resp.Busy != want {
			t.Fatalf("%s: got %+v, %v; want busy = %t", op, resp, err, want)
		}
	}
	a.countRequests(uid+1, MaxRequestsPerUser)
	a.countRequests(uid, MaxRequestsPerUser-1)
	for range 2 {
		wantBusy(guard.OpStatus, false)
		wantBusy("unknown", false)
		a.countRequests(uid, 1)
		wantBusy(guard.OpStatus, true)
		a.countRequests(uid, -1)
	}
}

func TestQueryDriverHidesArguments(t *testing.T) {
	a := startAgent(t)
	report, err := (&Job{RunDir: a.RunDir}).QueryDriver(t.Context())
	if err != nil || len(report.Cards) != 1 || report.Cards[0].Processes[0].Name != "/usr/bin/python" {
		t.Errorf("got %+v, %v, want one card with the process /usr/bin/python", report, err)
	}
}

func TestEnforcementStaysOnWhileTheAgentIsStopped(t *testing.T) {
	dir := t.TempDir()
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: SocketPath(dir)})
	if err != nil {
		t.Fatal(err)
	}
	listener.SetUnlinkOnClose(false)
	if err := RemoveStaleSocket(dir); err != nil || !isOn(dir) {
		t.Fatalf("got %v and on = %v, want a socket that is served to stay", err, isOn(dir))
	}
	listener.Close()
	if _, err := Status(t.Context(), dir); err == nil || errors.Is(err, errOff) {
		t.Errorf("got %v, want the error of an agent that is down", err)
	}
	if err := RemoveStaleSocket(dir); err != nil {
		t.Fatal(err)
	}
	j := &Job{RunDir: dir}
	if err := j.Prepare(t.Context(), ""); err != nil || j.Confinable() {
		t.Errorf("without the socket: got %v and confinable = %v, want nil and false", err, j.Confinable())
	}
}

func TestIsOf(t *testing.T) {
	for name, test := range map[string]struct {
		claim wire.Consumer
		want  bool
	}{
		"login":         {wire.Consumer{User: "a.smith", Details: &wire.ConsumerDetails{Login: "ann"}}, true},
		"user":          {wire.Consumer{User: "ann", Details: &wire.ConsumerDetails{Login: "ops"}}, true},
		"somebody else": {wire.Consumer{User: "bob", Details: &wire.ConsumerDetails{Login: "bob"}}, false},
		"default user":  {wire.Consumer{User: "ann", Unset: []string{wire.UnsetUser}}, false},
		"nobody":        {wire.Consumer{}, false},
	} {
		if got := isOf(test.claim, "ann"); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
