package processes

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/slowtest"
	"github.com/treenode/treenode/transport/wire"
)

const sshdPath = "/usr/sbin/sshd"

// sshLab is a cluster with the machines gpu-1 to gpu-3, which have one GPU each. Jobs are submitted on gpu-1. A
// real sshd leads to gpu-2, and the user does not know the host key of gpu-3.
type sshLab struct {
	dir string
	env []string
	// takeover, if not nil, handles the next takeover of gpu-2, in place of the node.
	takeover atomic.Pointer[func(node http.Handler, w http.ResponseWriter, r *http.Request)]
}

// sshLabScript makes the lab's files. Its ssh records each process, and the shell of gpu-2 prints at start-up.
const sshLabScript = `
mkdir bin work; ln -s "$PROGRAM" bin/treenode
for i in 1 2 3; do "$FAKE_MACHINE" "$PWD/gpu-$i" gpu-$i 1; done
ssh-keygen -q -N '' -t ed25519 -f key; ssh-keygen -q -N '' -t ed25519 -f host
echo "gpu-2 $(cat host.pub)" >known_hosts
cat >ssh_config <<END
HostName 127.0.0.1
Port $PORT
IdentityFile $PWD/key
UserKnownHostsFile $PWD/known_hosts
Match originalhost gpu-2
HostKeyAlias gpu-2
END
cat >sshd_config <<END
ListenAddress 127.0.0.1:$PORT
HostKey $PWD/host
AuthorizedKeysFile $PWD/key.pub
StrictModes no
PidFile none
SetEnv TEST_BINARY_IS_TREENODE=1 TREENODE_ENDPOINTS=$PROXY TREENODE_RUN_DIR=$PWD/gpu-2/run XDG_CONFIG_HOME=$PWD
ForceCommand printf Welcome; $PWD/bin/\$SSH_ORIGINAL_COMMAND
END
printf '#!/bin/sh\necho $$ "$*" >>%s/ssh.calls\nexec %s -F %s/ssh_config "$@"\n' "$PWD" "$(command -v ssh)" "$PWD" >bin/ssh
chmod +x bin/ssh
[ "$(id -u)" != 0 ] || mkdir -p /run/sshd
`

func newSSHLab(t *testing.T) *sshLab {
	slowtest.Skip(t)
	if _, err := os.Stat(sshdPath); err != nil {
		slowtest.Unable(t, "the test needs OpenSSH's server")
	}
	cluster, _ := startCluster(t, 1)
	l := &sshLab{dir: t.TempDir()}
	endpoint := strings.TrimPrefix(cluster.Endpoints()[0], "http://")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	_ = listener.Close()
	fakeMachine, _ := filepath.Abs("../../../scripts/fake-machine")
	l.env = []string{
		asTreenode + "=1", "PATH=" + l.dir + "/bin:" + os.Getenv("PATH"), "HOME=" + l.dir, "TREENODE_ENDPOINTS=" + endpoint, "TREENODE_RUN_DIR=" + l.dir + "/gpu-1/run",
		"PROGRAM=" + self(t), "FAKE_MACHINE=" + fakeMachine, "PORT=" + strings.TrimPrefix(address, "127.0.0.1:"), "PROXY=" + l.startProxy(t, endpoint),
	}
	l.must(t, ".", sshLabScript)
	t.Cleanup(func() { awaitSupervisors(t, l.dir+"/work") })
	sshd := exec.CommandContext(t.Context(), sshdPath, "-D", "-e", "-f", l.dir+"/sshd_config") //nolint:gosec // the test's own file
	if err := sshd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sshd.Wait() })
	await(t, "sshd listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return l
}

// startProxy starts the proxy through which gpu-2 reaches the node, and returns its URL.
func (l *sshLab) startProxy(t *testing.T, endpoint string) string {
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: endpoint})
	node.ModifyResponse = func(r *http.Response) error {
		r.Header.Del(wire.HeaderLeader)
		return nil
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if bytes.Contains(body, []byte(`"hand_over"`)) {
			if handle := l.takeover.Swap(nil); handle != nil {
				(*handle)(node, w, r)
				return
			}
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (l *sshLab) sh(dir, script string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	var out, errs bytes.Buffer
	cmd.Dir, cmd.Env = filepath.Join(l.dir, dir), l.env
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = cmd.Run()
	return out.String(), errs.String(), err
}

func (l *sshLab) must(t *testing.T, dir, script string) string {
	t.Helper()
	stdout, stderr, err := l.sh(dir, script)
	if err != nil {
		t.Fatalf("the script %q failed: %v\n%s", script, err, stderr)
	}
	return stdout
}

func (l *sshLab) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(l.dir, "work", name))
	return string(text)
}

type submittedJob struct {
	ID, Log  string
	Machines []string
	LeftOut  []string `json:"left_out"`
}

// submit runs a script that prints one submission.
func (l *sshLab) submit(t *testing.T, script string) (j submittedJob) {
	t.Helper()
	if err := json.Unmarshal([]byte(l.must(t, "work", script)), &j); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s:\n%s", j.Log, l.read(j.Log))
			_, _, _ = l.sh(".", "treenode claim release "+j.ID)
		}
	})
	return j
}

// awaitEnd waits until the last line of a job's log has a text.
func (l *sshLab) awaitEnd(t *testing.T, j submittedJob, text string) {
	t.Helper()
	await(t, "the log ends with "+text, func() bool {
		log := strings.TrimSuffix(l.read(j.Log), "\n")
		return strings.Contains(log[strings.LastIndex(log, "\n")+1:], text)
	})
}

// sshCalls returns a line for each ssh to gpu-2, which begins with its process ID.
func (l *sshLab) sshCalls() []string {
	return slices.DeleteFunc(strings.Split(l.read("../ssh.calls"), "\n"), func(line string) bool { return !strings.Contains(line, "-- gpu-2 ") })
}

// cutSSH kills the latest ssh to gpu-2.
func (l *sshLab) cutSSH() {
	calls := l.sshCalls()
	if pid, err := strconv.Atoi(strings.Fields(calls[len(calls)-1])[0]); err == nil {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}

// waiters returns the directories in /proc of the lab's waiting jobs.
func (l *sshLab) waiters() []string { return processesIn(l.dir+"/work", "tn-waiter") }

// awaitSupervisors waits for the jobs of a working directory. One that outlives its cluster tries to report for a day.
func awaitSupervisors(t *testing.T, workDir string) {
	t.Helper()
	await(t, "the jobs' supervisors have exited", func() bool { return len(processesIn(workDir, "tn-supervisor")) == 0 })
}

// processesIn returns the directories in /proc of the processes with a working directory and a name.
func processesIn(workDir, name string) (dirs []string) {
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range all {
		args, _ := os.ReadFile(dir + "/cmdline")
		if cwd, _ := os.Readlink(dir + "/cwd"); cwd == workDir && bytes.HasPrefix(args, []byte(name+"\x00")) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// within polls a condition for a handler, which must not end the test.
func within(condition func() bool) {
	for end := time.Now().Add(waitTimeout); !condition() && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
	}
}

func TestSubmit(t *testing.T) {
	t.Parallel()
	l := newSSHLab(t)
	l.must(t, ".", "treenode cordon gpu-1")

	t.Run("surroundings", func(t *testing.T) {
		j := l.submit(t, `mkdir tools; printf '#!/bin/sh\nprintf "[%%s]" "$TREENODE_PROVIDERS" "$PWD" "$(umask)" "$KEY" "$DISPLAY" "$(cat)" "$@"; exit 7' >tools/mine
			chmod +x tools/mine; umask 027
			echo input | KEY=$(printf 'a\377') DISPLAY=:0 PATH=$PWD/tools:$PATH treenode submit --gpus 1 --for 1h -o json -- mine '$(true)' '' -o`)
		if fmt.Sprint(j.Machines) != "[gpu-1 gpu-2]" || len(j.LeftOut) != 1 || !strings.Contains(j.LeftOut[0], "gpu-3 is left out: ssh does not know its host key") {
			t.Errorf("got %+v, want gpu-1 and gpu-2, and gpu-3 left out for its host key", j)
		}
		l.awaitEnd(t, j, "exit code 7")
		if want := "[gpu-2_pci_0000_01_00_0][" + l.dir + "/work][0027][a\xff][][][$(true)][][-o]\n"; !strings.Contains(l.read(j.Log), want) {
			t.Errorf("the log lacks %q", want)
		}
	})

	type handler = func(node http.Handler, w http.ResponseWriter, r *http.Request)
	for _, c := range []struct {
		name   string
		handle handler
		offers int
	}{
		{"cut before the takeover", func(node http.Handler, w http.ResponseWriter, r *http.Request) {
			l.cutSSH()
			within(func() bool { return strings.Contains(l.read("cut before the takeover.log"), "keeps its place") })
			node.ServeHTTP(w, r)
		}, 2},
		{"cut after the takeover", func(node http.Handler, w http.ResponseWriter, r *http.Request) {
			resp := httptest.NewRecorder()
			node.ServeHTTP(resp, r)
			l.cutSSH()
			within(func() bool { return len(l.waiters()) == 0 })
			w.Header().Set("Content-Type", resp.Header().Get("Content-Type"))
			_, _ = io.Copy(w, resp.Body)
		}, 1},
		{"response lost", func(node http.Handler, _ http.ResponseWriter, r *http.Request) {
			node.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}, 1},
		{"response lost and cut", func(node http.Handler, _ http.ResponseWriter, r *http.Request) {
			node.ServeHTTP(httptest.NewRecorder(), r)
			l.cutSSH()
			within(func() bool { return len(l.waiters()) == 0 })
			panic(http.ErrAbortHandler)
		}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			l.takeover.Store(&c.handle)
			j := l.submit(t, "treenode submit --gpus 1 --log '"+c.name+".log' -o json -- echo I ran")
			l.awaitEnd(t, j, "exit code 0")
			await(t, "the waiter has ended", func() bool { return len(l.waiters()) == 0 })
			log := l.read(j.Log)
			if runs, offers := strings.Count(log, "\nI ran"), strings.Count(log, "starting on gpu-2"); runs != 1 || offers != c.offers || l.takeover.Load() != nil {
				t.Errorf("got %d runs after %d offers, want 1 after %d, with the fault", runs, offers, c.offers)
			}
		})
	}

	t.Run("locked GPU", func(t *testing.T) {
		paths, err := filepath.Glob(l.dir + "/gpu-2/run/locks/*")
		if err != nil || len(paths) == 0 {
			t.Fatalf("got the lock files %q and error %v, want at least one file", paths, err)
		}
		for _, path := range paths {
			lock, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer lock.Close()
			if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
				t.Fatal(err)
			}
		}
		j := l.submit(t, "treenode submit --gpus 1 -o json -- true")
		await(t, "the job has declined the GPU, and waits again", func() bool { return strings.Contains(l.read(j.Log), "cannot be used: in use by") })
		l.must(t, ".", "treenode claim release "+j.ID)
		l.awaitEnd(t, j, "never started")
	})

	t.Run("waiting jobs", func(t *testing.T) {
		l.must(t, ".", "treenode cordon gpu-2")
		const script = "treenode submit --gpus 1 -o json -- touch ran"
		canceled := l.submit(t, script)
		calls := len(l.sshCalls())
		signaled := l.submit(t, script)
		if got := len(l.sshCalls()) - calls; got != 0 {
			t.Errorf("the second job has called ssh %d times, want 0", got)
		}
		l.must(t, ".", "treenode claim release "+canceled.ID)
		l.awaitEnd(t, canceled, "never started")
		await(t, "one waiter is left, with at most 6 threads", func() bool {
			waiters := l.waiters()
			if len(waiters) != 1 {
				return false
			}
			threads, _ := os.ReadDir(waiters[0] + "/task")
			return len(threads) <= 6
		})
		l.must(t, ".", "kill "+filepath.Base(l.waiters()[0]))
		l.awaitEnd(t, signaled, "shutdown")
	})

	t.Run("failures show at once", func(t *testing.T) {
		for script, want := range map[string]string{
			"treenode submit --gpus 1 --below gpu-3 -- true":      "no machine; gpu-3 is left out",
			"treenode submit --gpus 1 --wait 0 -- true":           "exit status 122",
			"treenode submit --gpus 1 -o json -- true >/dev/full": "could not be printed",
			"treenode submit --gpus 2 -- true":                    "exit status 122",
			"treenode submit --gpus 1 --log missing/log -- true":  "no such file",
		} {
			before := l.must(t, "work", "ls -A")
			if _, stderr, err := l.sh("work", script); err == nil || !strings.Contains(stderr+err.Error(), want) {
				t.Errorf("%s: got %v, %q; want an error with %q", script, err, stderr, want)
			}
			if after := l.must(t, "work", "ls -A"); after != before {
				t.Errorf("%s: the files were %q, and are %q", script, before, after)
			}
		}
	})

	t.Run("flag warnings", func(t *testing.T) {
		// The waiter finds that no machine has two GPUs.
		_, stderr, err := l.sh("work", "treenode submit --gpus 2 --model '' -- true")
		if err == nil || !strings.Contains(err.Error(), "exit status 122") {
			t.Fatalf("got %v, %q; want the waiter's exit status 122", err, stderr)
		}
		if got := strings.Count(stderr, "an empty value asks for nothing"); got != 1 {
			t.Errorf("got the warning %d times in %q, want once", got, stderr)
		}
	})

	t.Run("log removed", func(t *testing.T) {
		j := l.submit(t, "treenode submit --gpus 1 -o json -- true")
		l.must(t, "work", "rm "+j.Log+"; treenode uncordon gpu-2")
		l.awaitEnd(t, j, "exit code 0")
		l.must(t, ".", "treenode cordon gpu-2")
	})

	t.Run("without ssh", func(t *testing.T) {
		l.must(t, ".", "treenode uncordon gpu-1; rm bin/ssh")
		j := l.submit(t, `XDG_CACHE_HOME=$HOME/empty PATH=$HOME/bin treenode submit --gpus 1 --for 1s -o json -- /bin/sleep 60`)
		l.awaitEnd(t, j, "exit code 124")
		if fmt.Sprint(j.Machines) != "[gpu-1]" {
			t.Errorf("got the machines %q, want gpu-1", j.Machines)
		}
	})
}
