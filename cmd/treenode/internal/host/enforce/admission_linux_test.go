package enforce

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/guard"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/transport/wire"
)

const (
	hostUUID     = "00000000-0000-4000-8000-000000000001"
	ownClaim     = "00000000-0000-4000-8000-0000000000c1"
	foreignClaim = "00000000-0000-4000-8000-0000000000c2"
	brokenClaim  = "00000000-0000-4000-8000-0000000000c3" // the driver lacks its GPU
	missingClaim = "00000000-0000-4000-8000-0000000000c4"
)

// The test binary also plays "treenode run RUN-DIR COMMAND…" with the claim ownClaim. That claim is lost when somebody opens
// the pipe RUN-DIR/lost.
func TestMain(m *testing.M) {
	if !process.IsSupervisor() {
		os.Exit(m.Run())
	}
	s, _ := process.Supervise(context.Background())
	job := &Job{RunDir: os.Args[2], Supervisor: s}
	stops := make(chan process.Stop)
	go func() {
		os.ReadFile(job.RunDir + "/lost")
		stops <- process.Stop{Result: process.Result{Cause: process.Lost, Code: process.CodeLost}, Grace: time.Minute}
	}()
	result, err := job.Run(ownClaim, process.Command{Args: os.Args[3:], Env: os.Environ()}, process.Control{Started: func() {}, Stops: stops})
	s.Close()
	if err != nil {
		syscall.Exit(process.CodeNoRoom) // unlike CodeFailed, this cannot be the launcher's own code
	}
	syscall.Exit(result.Code)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeServer plays the guard or the agent. It returns a function that takes the requests so far, except sweeps.
func fakeServer(t *testing.T, socket string, respond func(guard.Request) response) (take func() []guard.Request) {
	t.Helper()
	listener, err := net.Listen("unix", socket)
	noError(t, err)
	t.Cleanup(func() { listener.Close() })
	requests := make(chan guard.Request, 1000)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			req, _ := guard.Receive[guard.Request](conn)
			if req.Op != guard.OpSweep {
				requests <- req
			}
			guard.Respond(conn, respond(req))
		}
	}()
	return func() []guard.Request {
		all := []guard.Request{}
		for len(requests) > 0 {
			all = append(all, <-requests)
		}
		return all
	}
}

// fakeCluster has a host with three GPUs that work, and its claims. The value is the login of ownClaim.
type fakeCluster string

func (login fakeCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	providers := []wire.Provider{{UUID: hostUUID}, {UUID: "node"}}
	for i := range 4 {
		providers = append(providers, wire.Provider{UUID: fmt.Sprint("gpu", i), Resources: map[string][]wire.Device{
			"PGPU": {{Identifier: fmt.Sprintf("0000:0%d:00.0", i)}}, hardware.ClassID: {{Identifier: fmt.Sprint("gpu:GPU-", i)}},
		}})
	}
	of := func(provider, class string, amount int64) wire.Allocation {
		return wire.Allocation{Provider: provider, Resources: map[string]int64{class: amount}}
	}
	claims := []wire.Consumer{
		{UUID: foreignClaim, User: "somebody.else", Allocations: []wire.Allocation{of("gpu1", "PGPU", 1)}},
		{UUID: ownClaim, User: string(login), Allocations: []wire.Allocation{
			of("other-host", "MEMORY_MB", 400), of(hostUUID, "MEMORY_MB", 1), of("gpu0", "PGPU", 1), of("node", "MEMORY_MB", 2), of("gpu2", "PGPU", 1),
		}},
		{UUID: brokenClaim, User: string(login), Allocations: []wire.Allocation{of("gpu3", "PGPU", 1)}},
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	var err error
	if r.URL.Query().Get("below") == hostUUID {
		err = json.NewEncoder(w).Encode(wire.Consumers{Consumers: claims})
	} else {
		err = json.NewEncoder(w).Encode(wire.Providers{Providers: providers})
	}
	return w.Result(), err
}

// newAgent returns an agent of a fakeCluster. The minor number of GPU N is 7-N.
func newAgent(t *testing.T, login string) *Agent {
	t.Helper()
	dir := t.TempDir()
	noError(t, devicelock.Dir(dir).Publish(hostUUID, nil, false))
	for i := range 3 {
		card := fmt.Sprintf("%s/proc/driver/nvidia/gpus/0000:0%d:00.0", dir, i)
		noError(t, os.MkdirAll(card, 0o700))
		noError(t, os.WriteFile(card+"/information", fmt.Appendf(nil, "Device Minor: %d\n", 7-i), 0o600))
	}
	c, err := client.New([]string{"http://cluster.test:80"}, client.WithHTTPClient(&http.Client{Transport: fakeCluster(login)}))
	noError(t, err)
	t.Cleanup(c.Close)
	return &Agent{RunDir: dir, Guard: filepath.Join(dir, "guard"), Root: hardware.Root(dir), Client: func() *client.Client { return c }}
}

func TestJobGetsTheDevicesOfItsOwnClaim(t *testing.T) {
	a := newAgent(t, hardware.UserName("0"))
	for _, op := range []guard.Op{guard.OpProbe, guard.OpAdmit, guard.OpReturn} {
		order := guard.Request{Op: op, Claim: ownClaim}
		noError(t, a.addClaim(t.Context(), &order))
		if want := (guard.Request{Op: op, Claim: ownClaim, Minors: []int{7, 5}, MemoryBytes: 3 << 20}); !cmp.Equal(order, want) {
			t.Errorf("got %+v, want %+v", order, want)
		}
		// At a probe, the claim may still have the login of the machine that offers it.
		for claim, want := range map[string]bool{foreignClaim: op == guard.OpProbe, brokenClaim: false, missingClaim: false} {
			if err := a.addClaim(t.Context(), &guard.Request{Op: op, Claim: claim}); (err == nil) != want {
				t.Errorf("%s of %s: got the error %v, want accepted = %t", op, claim, err, want)
			}
		}
	}
}

func TestGuardIsToldOnlyOfCheckedClaims(t *testing.T) {
	pid, uid := os.Getpid(), uint32(os.Getuid())
	login := hardware.UserName(fmt.Sprint(uid))
	a := newAgent(t, login)
	swept, noteSweep := context.WithTimeout(t.Context(), time.Minute)
	defer noteSweep()
	take := fakeServer(t, a.Guard, func(req guard.Request) response {
		if req.Op == guard.OpSweep {
			noteSweep()
		}
		return response{NeedsClaim: req.Op == guard.OpReturn && req.Claim == ""}
	})
	noError(t, a.Start(t.Context()))
	<-swept.Done()
	if !errors.Is(swept.Err(), context.Canceled) {
		t.Error("got no request to kill abandoned jobs, want one")
	}
	hasName := login != fmt.Sprint(uid)
	for _, op := range []guard.Op{guard.OpAdmit, guard.OpReturn} {
		for claim, accepted := range map[string]bool{ownClaim: hasName, foreignClaim: false, brokenClaim: false, missingClaim: false} {
			_, err := call(t.Context(), a.RunDir, request{Op: op, Claim: claim}, 0)
			got := slices.DeleteFunc(take(), func(req guard.Request) bool { return req.Claim == "" })
			want := []guard.Request{}
			if accepted {
				want = append(want, guard.Request{Op: op, PID: pid, UID: uid, Claim: claim, Minors: []int{7, 5}, MemoryBytes: 3 << 20})
			}
			if (err == nil) != accepted || !cmp.Equal(got, want) {
				t.Errorf("%s of %s: got the error %v and the orders %+v, want accepted = %t and %+v", op, claim, err, got, accepted, want)
			}
		}
	}
}

func TestCommandRunsOnlyWhileItIsAdmitted(t *testing.T) {
	self, err := os.Executable()
	noError(t, err)
	for name, test := range map[string]struct {
		resp guard.Response
		want string
	}{
		"admitted": {guard.Response{Cgroup: "/no/such/scope"}, fmt.Sprint("0,1\nexit status ", process.CodeLost)},
		"refused":  {guard.Response{Error: "no such claim"}, fmt.Sprint("exit status ", process.CodeNoRoom)},
	} {
		dir := t.TempDir()
		take := fakeServer(t, SocketPath(dir), func(guard.Request) response { return response{Response: test.resp} })
		job := &Job{RunDir: dir}
		if err := job.Prepare(t.Context(), ownClaim); (err == nil) != (name == "admitted") || job.Confinable() != (err == nil) {
			t.Errorf("%s: got the error %v and confinable = %t, want nil and true only if admitted", name, err, job.Confinable())
		}
		noError(t, syscall.Mkfifo(dir+"/lost", 0o600))
		cmd := exec.Command(self, "run", dir, "sh", "-c", `echo $CUDA_VISIBLE_DEVICES; : >"$0/lost"; exec sleep 60`, dir)
		cmd.Env = append(os.Environ(), "CUDA_VISIBLE_DEVICES=2,5", "DBUS_SYSTEM_BUS_ADDRESS=unix:path="+dir+"/none")
		out, _ := cmd.Output()
		if got := string(out) + cmd.ProcessState.String(); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
		if got, want := take(), []guard.Request{{Op: guard.OpProbe, Claim: ownClaim}, {Op: guard.OpAdmit, Claim: ownClaim}}; !cmp.Equal(got, want) {
			t.Errorf("%s: got the requests %+v, want %+v", name, got, want)
		}
	}
}

func TestJobWaitsForTheAgentAndTheGuard(t *testing.T) {
	for name, first := range map[string]response{"busy": {Busy: true}, "down": {Down: true}} {
		dir := t.TempDir()
		first.Error = name
		fakeServer(t, SocketPath(dir), func(guard.Request) (resp response) {
			resp, first = first, response{}
			return resp
		})
		synctest.Test(t, func(t *testing.T) {
			if err := (&Job{RunDir: dir}).Prepare(t.Context(), ownClaim); err != nil {
				t.Errorf("%s at first: got %v, want success", name, err)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		dir, began := t.TempDir(), time.Now()
		noError(t, os.WriteFile(SocketPath(dir), nil, 0o600))
		if err := (&Job{RunDir: dir}).Prepare(t.Context(), ownClaim); err == nil || time.Since(began) != restartTimeout {
			t.Errorf("without an agent: got %v after %v, want an error after %v", err, time.Since(began), restartTimeout)
		}
	})
}

func TestGuardKillsAJobOnlyAfterItsGracePeriod(t *testing.T) {
	const grace = 2500 * time.Millisecond
	for name, graces := range map[string][]time.Duration{
		"a shorter period follows": {time.Hour, grace}, "a longer period follows": {grace, time.Hour},
	} {
		file, err := newReportFile()
		noError(t, err)
		defer file.Close()
		w := &watcher{runDir: t.TempDir(), file: file}
		take := fakeServer(t, SocketPath(w.runDir), func(guard.Request) response { return response{} })
		synctest.Test(t, func(t *testing.T) {
			wantKills := func(after time.Duration, want int) {
				t.Helper()
				time.Sleep(after)
				synctest.Wait()
				if got := take(); !cmp.Equal(got, slices.Repeat([]guard.Request{{Op: guard.OpKill}}, want)) {
					t.Errorf("%s: got the requests %+v, want %d kills", name, got, want)
				}
			}
			incoming, stops := make(chan process.Stop), make(chan process.Stop)
			go w.watch(t.Context(), incoming, stops, 0)
			wantKills(watchInterval, 0)
			for _, grace := range graces {
				want := process.Stop{Result: process.Result{Cause: process.Lost}, Grace: grace}
				incoming <- want
				if got := <-stops; got != want {
					t.Errorf("%s: got the stop %+v, want %+v", name, got, want)
				}
			}
			wantKills(grace+killDelay, 0)
			wantKills(2*watchInterval, 2)
		})
	}
}

func TestJobIsStoppedOnlyAtItsOwnMemoryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, err := newReportFile()
		noError(t, err)
		t.Cleanup(func() { file.Close() })
		cgroup, stops := t.TempDir(), make(chan process.Stop, 2)
		noError(t, json.NewEncoder(file).Encode(launchReport{Admitted: guard.Response{Cgroup: cgroup, MemoryBytes: 1}}))
		w := &watcher{file: file, slice: t.TempDir()} // its strayWatcher has no report, and so does nothing
		go w.watch(t.Context(), nil, stops, time.Minute)
		time.Sleep(watchInterval / 2)
		for events, dir := range []string{w.slice, cgroup} {
			noError(t, os.WriteFile(filepath.Join(dir, memoryEventsFile), []byte("max 9\noom 1\n"), 0o600))
			time.Sleep(2 * watchInterval)
			if len(stops) != events {
				t.Fatalf("after %d events of the job: got %d stops, want %d", events, len(stops), events)
			}
		}
		if got := <-stops; got.Result != outOfMemory || got.Grace != time.Minute {
			t.Errorf("got %+v, want the result %+v and the job's grace period", got, outOfMemory)
		}
	})
}
