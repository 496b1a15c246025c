package container

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/testing/slowtest"
)

// podmanSetup gives Podman a storage of its own, without networks, so that it disturbs neither Docker nor the user's containers.
// Its image has only links to /usr, which the containers mount.
const podmanSetup = `
cat >containers.conf <<END
[containers]
netns = "none"
default_ulimits = []
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
tmp_dir = "$PWD/tmp"
END
printf '[storage]\ndriver = "vfs"\nrunroot = "%s/run"\ngraphroot = "%s/graph"\n' "$PWD" "$PWD" >storage.conf
mkdir image
ln -s usr/bin usr/lib usr/lib64 image
tar -cf image.tar -C image .
podman import image.tar trainer
ln -s "$(command -v podman)" docker
`

func TestPodmanAsDocker(t *testing.T) {
	slowtest.Skip(t)
	slowtest.NeedProgram(t, "podman")
	slowtest.NeedProgram(t, "runc")
	if os.Geteuid() != 0 {
		slowtest.Unable(t, "the test needs root")
	}
	dir, err := os.MkdirTemp("", "") // Podman rejects a long path
	noError(t, err)
	env := []string{
		"PATH=" + dir + ":" + os.Getenv("PATH"), "CONTAINERS_CONF=" + dir + "/containers.conf", "CONTAINERS_STORAGE_CONF=" + dir + "/storage.conf",
		"CUDA_VISIBLE_DEVICES=2,5", "NVIDIA_VISIBLE_DEVICES=GPU-a,GPU-b", "TREENODE_CONSUMER=c",
	}
	call := func(args ...string) string {
		t.Helper()
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir, cmd.Env = dir, env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%q: got the error %v, want none:\n%s", args, err, out)
		}
		return string(out)
	}
	t.Cleanup(func() { noError(t, os.RemoveAll(dir)) })
	call("sh", "-ec", podmanSetup)
	t.Cleanup(func() { call("podman", "rm", "--all", "--force", "--time=0") })

	for _, c := range []struct {
		name, script string
		// outlives is set if the container runs on after the docker command, as after kill -9 of that command.
		outlives bool
		// isKilled is set if the container and its conmon get SIGKILL, as they do after a job's grace period.
		isKilled    bool
		wantOutput  string
		wantReports int
	}{
		{name: "a container that ends", script: "echo /dev/GPU-* $CUDA_VISIBLE_DEVICES", wantOutput: "/dev/GPU-a /dev/GPU-b 0,1"},
		{name: "a container that runs on", script: "exec sleep 600", outlives: true, wantReports: 1},
		{name: "a container that is killed with conmon", script: "exec sleep 600", outlives: true, isKilled: true},
	} {
		var reports []string
		job := Job{Show: func([]string) {}, Report: func(text string) { reports = append(reports, text) }}
		run := func(command process.Command, _ process.Control) (process.Result, error) {
			args := slices.Concat([]string{dir + "/docker", "run", fmt.Sprint("--detach=", c.outlives), fmt.Sprint("--rm=", c.isKilled), "--label=case=" + c.name}, command.Args[2:])
			for i, arg := range args { // Podman looks for the descriptions of real GPUs only in the system's directories
				if uuid, ok := strings.CutPrefix(arg, cdiPrefix); ok {
					args[i] = "/dev/null:/dev/" + uuid
				}
			}
			if got := call(args...); !strings.Contains(got, c.wantOutput) {
				t.Errorf("%s: got the output %q, want %q", c.name, got, c.wantOutput)
			}
			if c.isKilled {
				call("sh", "-ec", `set -- $(podman inspect --latest --format '{{.State.ConmonPid}} {{.State.Pid}}'); kill -KILL "$@"
					while grep -qs '^State:.[^Z]' /proc/$2/status; do :; done`)
			}
			return process.Result{Terminated: true}, nil
		}
		args := []string{"docker", "run", "--gpus", "all", "--no-hosts", "-v", "/usr:/usr:ro", "trainer", "/bin/sh", "-c", c.script}
		_, err := job.Run(process.Command{Args: args, Env: env}, process.Control{}, run)
		noError(t, err)
		if running := call("podman", "ps", "--quiet", fmt.Sprint("--all=", c.isKilled), "--filter=label=case="+c.name); running != "" || len(reports) != c.wantReports {
			t.Errorf("%s: got the running containers %q and the reports %q, want no container and %d reports", c.name, running, reports, c.wantReports)
		}
	}
}
