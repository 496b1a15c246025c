package guard

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// startShell starts a shell with the given name and one child process, and returns both processes.
func startShell(t *testing.T, name string) (shell, child osProcess) {
	t.Helper()
	program := filepath.Join(t.TempDir(), name)
	if err := os.Symlink("/bin/sh", program); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "-c", "sleep 1000 & echo; wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		cmd.Wait()
	})
	bufio.NewReader(out).ReadString('\n') // the child exists by now
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		t.Skip("the kernel lacks CONFIG_PROC_CHILDREN")
	}
	children := childrenOf(cmd.Process.Pid)
	if len(children) != 1 {
		t.Fatalf("got the children %v, want one", children)
	}
	shell, _ = readProcess(cmd.Process.Pid)
	child, _ = readProcess(children[0])
	return shell, child
}

func TestMembers(t *testing.T) {
	shell, worker := startShell(t, "train")
	nested, _ := startShell(t, process.SupervisorName)
	startShell(t, process.WaiterName)
	var got []int
	for _, m := range Members() {
		got = append(got, m.PID)
		if m.Stray {
			t.Errorf("got the stray %+v, want none in the supervisor's own cgroup", m)
		}
	}
	want := []int{shell.pid, worker.pid, nested.pid}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("got %v, want the shell, its worker and the nested supervisor: %v", got, want)
	}
}

func TestIsStillBelow(t *testing.T) {
	shell, worker := startShell(t, "train")
	other, _ := startShell(t, "other")
	self, _ := readProcess(os.Getpid())
	predecessor := worker
	predecessor.started--
	for name, test := range map[string]struct {
		process    osProcess
		supervisor identity
		want       bool
	}{
		"its own":                        {worker, shell.identity, true},
		"a grandchild":                   {worker, self.identity, true},
		"another job's":                  {worker, other.identity, false},
		"the supervisor itself":          {shell, shell.identity, false},
		"the process's PID is reused":    {predecessor, shell.identity, false},
		"the supervisor's PID is reused": {worker, identity{shell.pid, shell.started - 1}, false},
	} {
		if got := test.process.isStillBelow(test.supervisor); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestStrays(t *testing.T) {
	const slice = "/user.slice/user-1000.slice"
	const managed = slice + "/user@1000.service/app.slice/a.scope"
	supervisor := osProcess{cgroup: slice + "/session-1.scope"}
	own, root := []string{"1000", "1000", "1000", "1000"}, []string{"1000", "0", "0", "0"}
	for name, test := range map[string]struct {
		process       osProcess
		left, movable bool
	}{
		"confined":           {osProcess{uids: own, cgroup: slice + "/treenode-job-a-1.scope"}, false, true},
		"not admitted yet":   {osProcess{uids: own, cgroup: supervisor.cgroup}, false, true},
		"a snap":             {osProcess{uids: own, cgroup: managed}, true, true},
		"a snap that starts": {osProcess{uids: root, cgroup: managed, name: "snap-confine"}, true, false},
		"rootless Podman":    {osProcess{uids: []string{"100999"}, cgroup: managed, namespaced: true}, true, true},
		"a false job scope":  {osProcess{uids: own, cgroup: slice + "/user@1000.service/treenode-job-a-1.scope"}, true, true},
		"su":                 {osProcess{uids: root, cgroup: "/user.slice/user-0.slice/session-2.scope"}, true, false},
		"a login":            {osProcess{uids: own, cgroup: slice + "/session-2.scope"}, true, true},
		"sudo in a login":    {osProcess{uids: root, cgroup: slice + "/session-2.scope"}, true, false},
		"unknown user IDs":   {osProcess{cgroup: slice + "/session-2.scope"}, true, false},
		"another's manager":  {osProcess{uids: []string{"1001"}, cgroup: "/user.slice/user-1001.slice/user@1001.service/a.scope"}, true, false},
		"root's container":   {osProcess{uids: own, cgroup: "/machine.slice/libpod-a.scope", namespaced: true}, true, false},
	} {
		if left, movable := test.process.hasLeft(supervisor), test.process.isMovable(1000); left != test.left || movable != test.movable {
			t.Errorf("%s: got left = %v and movable = %v, want %v and %v", name, left, movable, test.left, test.movable)
		}
	}
}
