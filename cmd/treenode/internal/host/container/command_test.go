package container

import (
	"strings"
	"testing"
)

func TestCommandGetsTheGPUsOfItsJob(t *testing.T) {
	const (
		nvidia    = "CUDA_VISIBLE_DEVICES=2,5 NVIDIA_VISIBLE_DEVICES=GPU-a,GPU-b"
		gpus      = `--gpus "device=GPU-a,GPU-b" `
		variables = "--env NVIDIA_VISIBLE_DEVICES=GPU-a,GPU-b --env CUDA_VISIBLE_DEVICES=0,1 "
		label     = "--label treenode.claim=c "
		added     = gpus + variables + label
	)
	for _, c := range []struct{ env, command, want string }{
		{nvidia, "docker run img", "docker run " + added + "img"},
		{"CUDA_VISIBLE_DEVICES= TREENODE_IDS_CUSTOM_VLAN=7", "docker run img", "docker run --env TREENODE_IDS_CUSTOM_VLAN=7 " + label + "img"},
		{"CUDA_VISIBLE_DEVICES=1", "docker run --gpus device=1 -e CUDA_VISIBLE_DEVICES img", "docker run --gpus device=1 -e CUDA_VISIBLE_DEVICES " + label + "img"},
		{nvidia, "docker run --gpus all --rm img train -d --gpus 4", "docker run --rm " + added + "img train -d --gpus 4"},
		{nvidia, "/bin/docker -D -c run container run --gpus=1 -- img", "/bin/docker -D -c run run " + added + "img"},
		{nvidia, "docker run -itv/a:/d -eA=b -w=/d --name -d -d=false img", "docker run -i -t -v /a:/d -e A=b -w /d --name -d -d=false " + added + "img"},
		{nvidia, "docker run -e CUDA_VISIBLE_DEVICES --env=NVIDIA_VISIBLE_DEVICES=all img", "docker run " + added + "img"},
		{nvidia, `docker run --gpus all,"capabilities=compute,video" img`, `docker run --gpus "device=GPU-a,GPU-b","capabilities=compute,video" ` + variables + label + "img"},
		{nvidia, "docker run --device nvidia.com/gpu=all img", "docker run --device nvidia.com/gpu=GPU-a --device nvidia.com/gpu=GPU-b " + variables + label + "img"},
		{nvidia, "docker --remote run --replace --env-host img", "docker --remote run --replace --env-host " + added + "img"},
		{nvidia, "docker run --privileged img", "docker run --privileged " + strings.Replace(added, "0,1", "GPU-a,GPU-b", 1) + "img"},
		{
			nvidia, "docker run --privileged --device nvidia.com/gpu=all img",
			"docker run --privileged --device nvidia.com/gpu=GPU-a --device nvidia.com/gpu=GPU-b " + strings.Replace(variables, "0,1", "GPU-a,GPU-b", 1) + label + "img",
		},
		{nvidia, "docker run --privileged=false img", "docker run --privileged=false " + added + "img"},
		{nvidia, "docker run --gpus driver=nvidia,all,capabilities=video img", `docker run --gpus "device=GPU-a,GPU-b",driver=nvidia,capabilities=video ` + variables + label + "img"},
		{nvidia + " TREENODE_JOB_ID=a TREENODE_PART=2", "docker run img", "docker run " + gpus + variables + "--env TREENODE_JOB_ID=a --env TREENODE_PART=2 " + label + "img"},
		{nvidia + " TREENODE_IDS_CUSTOM_VLAN=1,2", "docker run img", "docker run " + gpus + variables + "--env TREENODE_IDS_CUSTOM_VLAN=1,2 " + label + "img"},
		{nvidia, "docker run -e HF_TOKEN=abc img", "docker run -e HF_TOKEN=abc " + added + "img"},
		{nvidia + " TREENODE_PART=2", "docker run img", "docker run " + gpus + variables + "--env TREENODE_PART=2 " + label + "img"},
		{
			"ROCR_VISIBLE_DEVICES=GPU-a HIP_VISIBLE_DEVICES=0", "docker run --gpus all --device=/dev/kfd img",
			"docker run --device /dev/kfd --device /dev/dri --env ROCR_VISIBLE_DEVICES=GPU-a --env HIP_VISIBLE_DEVICES=0 " + label + "img",
		},
	} {
		command, err := Parse(strings.Fields(c.command))
		if command != nil && hasGPUs(strings.Fields(c.env)) {
			err = command.UseJobGPUs()
		}
		if command == nil || err != nil {
			t.Fatalf("%s: got the error %v, want a command", c.command, err)
		}
		args := command.argsFor(strings.Fields(c.env + " TREENODE_CONSUMER=c"))
		if got := strings.Join(args, " "); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.command, got, c.want)
		}
	}
}

func TestParseRejectsWhatWouldLeaveTheJob(t *testing.T) {
	for _, args := range []string{
		"-d img", "-itd img", "--detach=true img", "--restart always img", "--rm", "--name",
		"--gpus device=1 img", `--gpus="device=0,1" img`, "--gpus 0,1 img", "--gpus= img",
		"-e NVIDIA_VISIBLE_DEVICES=3 img", "-eCUDA_VISIBLE_DEVICES=3 img", "--device /dev/nvidia1:/dev/nvidia0 img", "--device nvidia.com/gpu=0 img",
		"--device /dev/dri/renderD129 img", "--env ROCR_VISIBLE_DEVICES=1 img", "--rm --gpus all --gpus device=1 img",
	} {
		if command, err := Parse(strings.Fields("docker run " + args)); err == nil && command.UseJobGPUs() == nil {
			t.Errorf("docker run %s: got no error, want one", args)
		}
	}
}

func TestParseIgnoresOtherCommands(t *testing.T) {
	for _, line := range []string{"", "docker", "docker build -t run .", "docker compose run x", "sudo docker run -d img", "podman run img"} {
		if command, err := Parse(strings.Fields(line)); command != nil || err != nil {
			t.Errorf("%q: got %+v and the error %v, want neither", line, command, err)
		}
	}
}

func TestCheckBackground(t *testing.T) {
	for _, c := range []struct {
		options            string
		hasParts, rejected bool
	}{
		{"-i --tty", false, true},
		{"-t", false, false},
		{"-it --tty=false", false, false},
		{"--name a", false, false},
		{"--name a", true, true},
		{"--name a --rm", true, false},
	} {
		command, err := Parse(strings.Fields("docker run " + c.options + " img"))
		if err != nil {
			t.Fatal(err)
		}
		if err := command.CheckBackground(c.hasParts); (err != nil) != c.rejected {
			t.Errorf("%s, with parts %v: got the error %v, want an error: %v", c.options, c.hasParts, err, c.rejected)
		}
	}
}
