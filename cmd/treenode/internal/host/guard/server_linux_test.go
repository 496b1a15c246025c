package guard

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	systemd "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"
)

const claimUUID = "11111111-1111-4111-8111-111111111111"

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeSystemd lists its units. It records all other calls, and reports their success without doing anything.
type fakeSystemd struct {
	units []systemd.UnitStatus
	calls []string
	// signals is the client's last connection, on which it expects signals.
	signals net.Conn
}

// newGuard returns a guard that is connected to the fake.
func (f *fakeSystemd) newGuard(t *testing.T) *server {
	t.Helper()
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+filepath.Join(t.TempDir(), "none"))
	conn, err := systemd.NewConnection(func() (*dbus.Conn, error) {
		own, other := net.Pipe()
		f.signals = own
		go f.serve(own)
		bus, err := dbus.NewConn(other)
		noError(t, err)
		return bus, bus.Auth([]dbus.Auth{dbus.AuthExternal("0")})
	})
	noError(t, err)
	t.Cleanup(conn.Close)
	return &server{systemd: conn}
}

func (f *fakeSystemd) serve(conn net.Conn) {
	in := bufio.NewReader(conn)
	for _, response := range []string{"REJECTED EXTERNAL", "OK 0"} {
		in.ReadString('\n')
		fmt.Fprint(conn, response+"\r\n")
	}
	in.ReadString('\n') // BEGIN
	type headers = map[dbus.HeaderField]dbus.Variant
	send := func(to net.Conn, kind dbus.Type, h headers, body ...any) {
		h[dbus.FieldSignature] = dbus.MakeVariant(dbus.SignatureOf(body...))
		(&dbus.Message{Type: kind, Headers: h, Body: body}).EncodeTo(to, binary.LittleEndian)
	}
	for call, err := dbus.DecodeMessage(in); err == nil; call, err = dbus.DecodeMessage(in) {
		reply := headers{dbus.FieldReplySerial: dbus.MakeVariant(call.Serial())}
		method := call.Headers[dbus.FieldMember].Value().(string)
		if method == "AddMatch" || strings.HasPrefix(method, "ListUnits") {
			send(conn, dbus.TypeMethodReply, reply, f.units)
			continue
		}
		f.calls = append(f.calls, fmt.Sprint(method, call.Body))
		if method != "StartTransientUnit" {
			send(conn, dbus.TypeMethodReply, reply)
			continue
		}
		job := dbus.ObjectPath("/job/1")
		send(conn, dbus.TypeMethodReply, reply, job)
		send(f.signals, dbus.TypeSignal, headers{
			dbus.FieldPath: dbus.MakeVariant(job), dbus.FieldMember: dbus.MakeVariant("JobRemoved"),
			dbus.FieldInterface: dbus.MakeVariant("org.freedesktop.systemd1.Manager"),
		}, uint32(1), job, "", "done")
	}
}

// ask sends a request from this process to a guard whose agent has the given user ID.
func ask(t *testing.T, g *server, agent uint32, req Request) (Response, error) {
	t.Helper()
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(t.TempDir(), "guard")})
	noError(t, err)
	defer listener.Close()
	caller, err := net.Dial("unix", listener.Addr().String())
	noError(t, err)
	defer caller.Close()
	noError(t, json.NewEncoder(caller).Encode(req))
	conn, err := listener.AcceptUnix()
	noError(t, err)
	defer conn.Close()
	return g.serve(conn, agent)
}

func TestWhichJobsAreKilled(t *testing.T) {
	uid := uint32(os.Getuid())
	caller, other := startShell(t, "train")
	gone := identity{caller.pid, caller.started - 1}
	fake := &fakeSystemd{units: []systemd.UnitStatus{{Name: "unconfirmed", Path: "/", JobPath: "/"}}}
	for _, s := range []scope{
		{"abandoned", uid, gone, gone},
		{"without-front", uid + 1, other.identity, gone},
		{"without-supervisor", uid, gone, other.identity},
		{"with-caller-as-front", uid + 1, other.identity, caller.identity},
		{"callers", uid, caller.identity, other.identity},
		{"abandoned-too", uid + 1, gone, gone},
	} {
		fake.units = append(fake.units, systemd.UnitStatus{Name: s.name, Description: s.description(), Path: "/", JobPath: "/"})
	}
	g := fake.newGuard(t)
	const abandoned = "abandoned abandoned-too"
	for name, test := range map[string]struct {
		agent      uint32
		req        Request
		killed     string // empty if the request is refused
		needsClaim bool
	}{
		"a sweep":                        {uid, Request{Op: OpSweep}, abandoned, false},
		"a kill":                         {uid, Request{Op: OpKill, PID: caller.pid, UID: uid}, "abandoned callers abandoned-too", false},
		"a return":                       {uid, Request{Op: OpReturn, PID: caller.pid, UID: uid}, abandoned, false},
		"a return to another's scope":    {uid, Request{Op: OpReturn, PID: other.pid, UID: uid}, abandoned, true},
		"a caller that is not the agent": {uid + 1, Request{Op: OpKill, PID: caller.pid, UID: uid}, "", false},
		"a kill by another user":         {uid, Request{Op: OpKill, PID: caller.pid, UID: uid + 1}, "", false},
		"a return by another user":       {uid, Request{Op: OpReturn, PID: other.pid, UID: uid + 1}, "", false},
		"an admission of another user":   {uid, Request{Op: OpAdmit, PID: other.pid, UID: uid + 1, Claim: claimUUID}, "", false},
		"an unknown operation":           {uid, Request{Op: "move", PID: other.pid, UID: uid, Claim: claimUUID}, "", false},
	} {
		fake.calls = nil
		resp, err := ask(t, g, test.agent, test.req)
		if (err != nil) != (test.killed == "") || resp.NeedsClaim != test.needsClaim {
			t.Errorf("%s: got %+v and the error %v, want NeedsClaim = %t and an error: %t", name, resp, err, test.needsClaim, test.killed == "")
		}
		var want []string
		for unit := range strings.FieldsSeq(test.killed) {
			want = append(want, "KillUnit["+unit+" all 9]")
		}
		if !slices.Equal(fake.calls, want) {
			t.Errorf("%s: got the calls %q, want %q", name, fake.calls, want)
		}
	}

	fake.calls, fake.units = nil, nil
	ask(t, g, uid, Request{Op: OpProbe, PID: other.pid, UID: uid, Claim: claimUUID}) // the result depends on the test's cgroup
	if len(fake.calls) > 0 {
		t.Errorf("a probe: got the calls %q, want none", fake.calls)
	}
}

func TestServerServesTheOwnerOfItsSocketAfterInvalidRequests(t *testing.T) {
	// Without a bus, a valid request gets as far as the connection to systemd.
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+filepath.Join(t.TempDir(), "none"))
	path := filepath.Join(t.TempDir(), "guard")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	noError(t, err)
	var server sync.WaitGroup
	server.Go(func() { Serve(listener) })
	defer server.Wait()
	defer listener.Close()
	for _, test := range []struct {
		req  any
		want string
	}{
		{map[string]any{"op": OpStatus, "devices": 1}, "unknown field"},
		{Request{Op: OpStatus, Claim: strings.Repeat("a", MaxRequestBytes)}, "not valid JSON of at most"},
		{Request{Op: OpStatus}, "cannot reach systemd"},
	} {
		if resp, err := Call[Response](t.Context(), path, test.req); err != nil || !strings.Contains(resp.Error, test.want) {
			t.Errorf("got %+v and the error %v, want a response with %q", resp, err, test.want)
		}
	}
}

// The fake moves no process, as if another process had got the caller's PID.
func TestScopeIsConfinedOnlyOnceItHasTheCaller(t *testing.T) {
	supervisor, launcher := startShell(t, "supervisor")
	fake, uid := &fakeSystemd{}, uint32(os.Getuid())
	_, err := fake.newGuard(t).admit(t.Context(), launcher, Request{UID: uid, Claim: claimUUID}, nil)
	if err == nil || !strings.Contains(err.Error(), "is not in") {
		t.Errorf("got %v, want an error for a process that is not in the scope", err)
	}
	want := fmt.Sprintf(`StartTransientUnit[treenode-job-%s-%d.scope fail [[PIDs @au [%d]] [Slice "user-%d.slice"]`, claimUUID, supervisor.pid, launcher.pid, uid)
	if len(fake.calls) != 1 || !strings.HasPrefix(fake.calls[0], want) {
		t.Errorf("got the calls %q, want only one that begins with %q", fake.calls, want)
	}
}

func TestScopeGetsOnlyWhatIsClaimed(t *testing.T) {
	front, supervisor := startShell(t, "front")
	req := Request{UID: 1000, Claim: claimUUID, Minors: []int{1, 3}, MemoryBytes: 1 << 30}
	s, code, err := planScope(supervisor, req)
	noError(t, err)
	if want := (scope{s.name, req.UID, supervisor.identity, front.identity}); s != want {
		t.Errorf("got the scope %+v, want %+v", s, want)
	}
	for minor := range 5 {
		for _, uid := range []uint32{0, req.UID} {
			if got, want := allows(t, code, attempt{char, read, nvidiaMajor, uint32(minor), uid}), slices.Contains(req.Minors, minor); got != want {
				t.Errorf("user %d, minor %d: got allowed = %t, want %t", uid, minor, got, want)
			}
		}
	}
	for claimed, want := range map[uint64]MemoryLimits{0: {Unlimited, Unlimited, Unlimited}, 1 << 30: {Unlimited, 1 << 30, 0}} {
		if got := limitsFor(osProcess{cgroup: "/"}, Request{MemoryBytes: claimed}, nil); got != want {
			t.Errorf("with a claim of %d bytes: got the limits %+v, want %+v", claimed, got, want)
		}
	}
	if _, _, err := planScope(supervisor, Request{Claim: "train"}); err == nil {
		t.Error("got a scope for a claim that is not a UUID, want an error")
	}
}

func TestWhichProcessesAreExempt(t *testing.T) {
	const slice = "/user.slice/user-1000.slice"
	for name, test := range map[string]struct {
		process       osProcess
		exempt, fails bool
	}{
		"in a container":       {osProcess{cgroup: slice, namespaced: true}, true, false},
		"in a job":             {osProcess{cgroup: slice + "/treenode-job-a-1.scope"}, false, false},
		"in an unknown cgroup": {osProcess{cgroup: slice + "/treenode-missing.scope"}, false, true},
	} {
		if reason, err := test.process.exemption(1000); (reason != "") != test.exempt || (err != nil) != test.fails {
			t.Errorf("%s: got the reason %q and the error %v, want a reason: %t, and an error: %t", name, reason, err, test.exempt, test.fails)
		}
	}
}

// The supervisor is this process. Its descendants count as strays if it is said to be in another cgroup.
func TestOnlyTheJobsOwnStraysAreMovedBack(t *testing.T) {
	shell, worker := startShell(t, "train")
	_, launched := startShell(t, "runc")
	for launched.name == "runc" { // it has its parent's name until it calls exec
		launched, _ = readProcess(launched.pid)
	}
	uid := uint32(os.Getuid())
	if reason, err := shell.exemption(uid); reason != "" || err != nil || isJobScope(unitOf(shell.cgroup)) {
		t.Skip("the guard would move no process out of the test's cgroup")
	}
	self, err := readProcess(os.Getpid())
	noError(t, err)
	elsewhere := self
	elsewhere.cgroup = "/elsewhere"
	fake := &fakeSystemd{}
	g := fake.newGuard(t)
	for name, test := range map[string]struct {
		scope      scope
		supervisor osProcess
		want       []osProcess
	}{
		"all but the launcher": {scope{uid: uid, supervisor: self.identity}, elsewhere, []osProcess{shell, worker, launched}},
		"none has left":        {scope{uid: uid, supervisor: self.identity}, self, nil},
		"another user's scope": {scope{uid: uid + 1, supervisor: self.identity}, elsewhere, nil},
		"another job's scope":  {scope{uid: uid, supervisor: shell.identity}, elsewhere, []osProcess{worker}},
	} {
		fake.calls, test.scope.name = nil, "job"
		noError(t, g.bringBack(t.Context(), test.scope, test.supervisor))
		var want []string
		for _, p := range test.want {
			want = append(want, fmt.Sprintf("AttachProcessesToUnit[job  [%d]]", p.pid))
		}
		slices.Sort(want)
		if got := slices.Sorted(slices.Values(fake.calls)); !slices.Equal(got, want) {
			t.Errorf("%s: got the calls %q, want %q", name, got, want)
		}
	}

	fake.calls = nil
	req := Request{UID: uid, Claim: claimUUID}
	if err := g.reopen(t.Context(), shell, req, nil); err != nil || len(fake.calls) > 0 {
		t.Errorf("without strays: got the calls %q and the error %v, want no new scope", fake.calls, err)
	}
	// The fake creates no cgroup, so the scope cannot get its filter.
	shell.cgroup = elsewhere.cgroup
	if err := g.reopen(t.Context(), shell, req, nil); err == nil || len(fake.calls) != 1 || !strings.Contains(fake.calls[0], fmt.Sprintf("[PIDs @au [%d]]", worker.pid)) {
		t.Errorf("got the calls %q and the error %v, want only a new scope for the worker, and an error", fake.calls, err)
	}
}
