package jobscript

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestDaemonWarning(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMUX", "")
	t.Setenv("TMUX_TMPDIR", dir)
	socket := tmuxSocket("", "")
	if err := os.Mkdir(filepath.Dir(socket), 0o700); err != nil {
		t.Fatal(err)
	}
	server, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		t.Fatal(err)
	}
	dockerWarning := Check(Job{Args: []string{"docker", "run", "x"}}).Daemons.Warning()
	if len(dockerWarning) == 0 || !strings.Contains(dockerWarning[0], "can outlive the claim") {
		t.Fatalf("got the warning %q for a container, want one that it can outlive the claim", dockerWarning)
	}
	check := func(args, want []string) {
		t.Helper()
		if got := Check(Job{Args: args}).Daemons.Warning(); !slices.Equal(got, want) {
			t.Errorf("%q: got the warning %q, want %q", args, got, want)
		}
	}
	for command, want := range map[string][]string{
		"docker run --rm trainer":                       dockerWarning,
		"/usr/bin/docker --context lab container run x": dockerWarning,
		"sudo -u root docker compose -f a.yaml up":      dockerWarning,
		"env A=1 nohup docker run x":                    dockerWarning,
		"timeout -k 5 1h docker-compose up":             dockerWarning,
		"docker build -t run .":                         nil,
		"docker":                                        nil,
		"echo docker run":                               nil,
		"tmux":                                          tmuxWarning,
		"tmux new -d python":                            tmuxWarning,
		"tmux -2 -Ldefault new-session":                 tmuxWarning,
		"tmux -S " + socket + " new":                    tmuxWarning,
		"tmux -L other new":                             nil,
		"tmux ls":                                       nil,
		"sudo tmux new":                                 nil,
		"env TMUX_TMPDIR=elsewhere tmux new":            nil,
	} {
		check(strings.Fields(command), want)
	}
	check([]string{"sh", "-c", "exec docker run x"}, dockerWarning)
	check([]string{"sh", "-c", "cd work && A=1 docker run x"}, dockerWarning)
	check([]string{"sh", "-c", "echo 'next; docker run x'"}, nil)
	check([]string{"sh", "-c", "export TMUX_TMPDIR=elsewhere; tmux new"}, nil)
	check([]string{"sudo", "sh", "-c", "docker run x"}, dockerWarning)
	const label = ` --label "treenode.claim=$TREENODE_CONSUMER" `
	const recipe = `--gpus "\"device=$NVIDIA_VISIBLE_DEVICES\""` + label
	for script, want := range map[string][]string{
		"# train\necho \"a\"\ndocker run \\\n --rm x | tee log":   dockerWarning,
		"if [ $SLURM_JOB_ID ]; then a; else docker run x; fi":     dockerWarning,
		"f() { podman run x; }; if true; then f; fi":              dockerWarning,
		`engine="sudo docker"; id=$($engine run -d x)`:            dockerWarning,
		"docker run --gpus all" + label + "x":                     dockerWarning,
		"docker run " + recipe + "x":                              nil,
		"o=(--rm); o+=(" + recipe + `); docker run "${o[@]}" x`:   nil,
		"docker run -d --name c " + recipe + "x; docker exec c a": nil,
		"docker run " + recipe + "x; docker run y":                dockerWarning,
		"docker exec d a": dockerWarning,
		`docker compose -p "treenode-claim-$TREENODE_CONSUMER" up`:      composeWarning,
		`docker compose -p "tn-$TREENODE_JOB_ID" up`:                    composeWarning,
		`docker compose -p "tn-$TREENODE_JOB_ID" up; docker compose up`: dockerWarning,
		"docker run --gpus all x treenode run -- train":                 nil,
		"unused() { docker run x; }; sudo bash job.sh":                  nil,
	} {
		inHome(t, map[string]string{"job.sh": script})
		check([]string{"bash", "job.sh", script}, want)
	}

	expect(t, Job{Args: []string{"tmux", "new", "-d", "train"}}, "selects: tmux server is already running")
	expect(t, Job{Args: []string{"tmux", "new", "-d", "train"}, LacksGPUs: true}, "")
	expect(t, Job{Args: []string{"sh", "-c", "tmux new -d board; train"}}, "")

	server.SetUnlinkOnClose(false) // as after a crash
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	check([]string{"tmux", "new"}, nil)
}

func TestWrapperLeavesOnlyWarningsOfGPUs(t *testing.T) {
	for script, want := range map[string][]string{"docker run x": nil, "docker run --gpus all x": outsideWarning, "docker compose up": composeWarning} {
		daemons := Check(Job{Args: []string{"sh", "-c", script}}).Daemons
		daemons.IsWrapped = true
		if got := daemons.Warning(); !slices.Equal(got, want) {
			t.Errorf("%s: got the warning %q, want %q", script, got, want)
		}
	}
}

func TestGPURequestOfAMD(t *testing.T) {
	for options, want := range map[string]gpuRequest{
		"--device /dev/kfd --device /dev/dri":                {Option: "--device /dev/dri", IsAMD: true},
		"--device /dev/kfd --privileged":                     {Option: "--device /dev/kfd", IsAMD: true},
		"--device=amd.com/gpu=0":                             {Option: "--device amd.com/gpu=0", IsAMD: true},
		"--runtime=amd -e AMD_VISIBLE_DEVICES=all":           {Option: "-e AMD_VISIBLE_DEVICES=all", IsAMD: true},
		"--env AMD_VISIBLE_DEVICES":                          {Option: "--env AMD_VISIBLE_DEVICES", IsAMD: true},
		"--gpus all --runtime amd":                           {Option: "--gpus all", IsAMD: true},
		"--device amd.com/gpu=all -e ROCR_VISIBLE_DEVICES=1": {Option: "--device amd.com/gpu=all", Limit: "1", IsAMD: true},
		"--device amd.com/gpu=all -e ROCR_VISIBLE_DEVICES":   {},
		"--runtime=amd -e AMD_VISIBLE_DEVICES=none":          {},
		"--runtime=amd -e AMD_VISIBLE_DEVICES=":              {},
		"--runtime=amd --device /dev/kfd":                    {},
	} {
		if got := gpuRequestOf(strings.Fields("docker run " + options + " img")); got != want {
			t.Errorf("%s: got %+v, want %+v", options, got, want)
		}
	}
}
