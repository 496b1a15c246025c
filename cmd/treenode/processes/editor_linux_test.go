package processes

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// Ann's own computer is gpu-3. She logs in to gpu-1, and the job runs on gpu-2, which shares that home.
func TestEditorRecipe(t *testing.T) {
	t.Parallel()
	l := newSeparateLab(t)
	l.powerOff("gpu-2")
	l.admin.must(t, ".", `rm -r gpu-2/home; ln -s ../gpu-1/home gpu-2/home; treenode cordon gpu-1
		others=$(sed '/^Host gpu-2$/,+3d' ssh_config); echo "$others" >ssh_config`)
	l.boot(t, "gpu-2")
	// An sshd without root needs terminals that belong to the group tty, as systemd mounts them. A sandbox may lack that.
	l.admin.must(t, ".", `ns=/proc/$(cat gpu-2/pid)/ns
		nsenter --mount=$ns/mnt --pid=$ns/pid_for_children mount -t devpts -o newinstance,gid=5,mode=620,ptmxmode=666 devpts /dev/pts`)
	for _, from := range [][2]string{{"gpu-1", "gpu-2"}, {"gpu-3", "gpu-1"}} {
		l.must(t, from[0], `ssh-keygen -q -N '' -t ed25519 -f ~/.ssh/id_ed25519
			`+withPassword+`ssh `+from[1]+` 'cat >>.ssh/authorized_keys' <.ssh/id_ed25519.pub`)
	}
	l.must(t, "gpu-1", recipeIn(t, "using/attach.md", "editor-server"))
	l.must(t, "gpu-3", "cat >.ssh/config <<'END'\n"+recipeIn(t, "using/attach.md", "editor-config")+"\nEND")

	got := strings.Fields(l.must(t, "gpu-3", withPassword+`ssh -tt gpu-job 'echo $(hostname) $TREENODE_JOB_ID $CUDA_VISIBLE_DEVICES'`))
	if len(got) != 3 || got[0] != "gpu-2" {
		t.Fatalf("the login has printed %q, want gpu-2, a job's ID and a GPU", got)
	}

	l.must(t, "gpu-3", "head -c 3000000 /dev/urandom >sent; printf 'put sent stored\\nget stored received\\n' | sftp -b - gpu-job; cmp sent received")
	if _, err := os.Stat(l.admin.dir + "/gpu-1/home/ann/stored"); err != nil {
		t.Errorf("got %v, want the file in the lab's home", err)
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "forwarded") }))
	defer server.Close()
	forward := "ssh -fNMS control -L $HOME/port:" + server.Listener.Addr().String() + ` gpu-job >forward.log 2>&1
		curl -sS --noproxy '*' --unix-socket port http://localhost/; ssh -S control -O exit gpu-job`
	if got := l.must(t, "gpu-3", forward); got != "forwarded" {
		t.Errorf("got %q through the forwarded port, want the server's response", got)
	}

	// An editor leaves a server behind, which must end with the job.
	pid := strings.TrimSpace(l.must(t, "gpu-3", "ssh gpu-job 'nohup sleep 600 >/dev/null 2>&1 & echo $!'"))
	await(t, "the GPU is free", func() bool { return !strings.Contains(l.admin.must(t, ".", "treenode claim list"), "PGPU") })
	l.must(t, "gpu-2", "test ! -e /proc/"+pid)

	// A suspended ssh stands for a laptop that sleeps: its connection stays open, but it does not respond.
	l.must(t, "gpu-1", "sed -i s/ClientAliveInterval=60/ClientAliveInterval=2/ .ssh/job-sshd")
	l.must(t, "gpu-3", `ssh gpu-job 'touch /mnt/editing; sleep 600' </dev/null >/dev/null 2>&1 &
		timeout 60 sh -c 'until test -e /mnt/editing; do sleep 0.1; done'; kill -STOP $!`)
	await(t, "the sleeping laptop's GPU is free", func() bool { return !strings.Contains(l.admin.must(t, ".", "treenode claim list"), "PGPU") })
}
