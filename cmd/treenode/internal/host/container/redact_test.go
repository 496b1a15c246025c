package container

import (
	"slices"
	"strings"
	"testing"
)

func TestRedactedCommandHasNoSecrets(t *testing.T) {
	env := []string{"NVIDIA_VISIBLE_DEVICES=GPU-a", "TREENODE_CONSUMER=c"}
	const added = "--gpus device=GPU-a --env NVIDIA_VISIBLE_DEVICES=GPU-a --env CUDA_VISIBLE_DEVICES=0 --label treenode.claim=c "
	// A | separates the arguments. The wanted line lacks the added options, which come before the image.
	for _, c := range []struct{ args, want string }{
		{"run|--rm|-v|/a:/b|--shm-size=8g|-e|HF_TOKEN|img", "run --rm -v /a:/b --shm-size 8g -e HF_TOKEN img"},
		{"run|-e|HF_TOKEN=s3cret|-eA=s3cret|img", "run -e HF_TOKEN=HIDDEN -e A=HIDDEN img"},
		{"run|--env=DB=postgres://ann:s3cret@db|img", "run --env DB=HIDDEN img"},
		{"run|--mount|dst=/d,volume-opt=o=password=s3cret|img", "run --mount HIDDEN img"},
		{"run|--health-cmd|check -u ann:s3cret|--unknown=s3cret|img", "run --health-cmd HIDDEN --unknown HIDDEN img"},
		{"-D|--host=tcp://ann:s3cret@daemon|run|img", "-D --host HIDDEN run img"},
		{"run|img|s3cret", "run img HIDDEN"},
		{"run|img|--api-key|s3cret", "run img HIDDEN"},
		{"run|img|https://ann:s3cret@server/data", "run img HIDDEN"},
		{"run|img|sh|-c|login s3cret && N=1 train", "run img sh HIDDEN"},
		{"run|img|sh|doc.go", "run img sh doc.go"},
		{"run|img|sh|doc.go|--api-key|s3cret", "run img sh doc.go HIDDEN"},
	} {
		command, err := Parse(strings.Split("docker|"+c.args, "|"))
		if command == nil || command.UseJobGPUs() != nil {
			t.Fatalf("%s: got no command and the error %v, want a command", c.args, err)
		}
		original := command.argsFor(env)
		want := "docker " + strings.Replace(c.want, "img", added+"img", 1)
		if got := strings.Join(command.redacted().argsFor(env), " "); got != want {
			t.Errorf("%s:\n got %s\nwant %s", c.args, got, want)
		}
		if got := command.argsFor(env); !slices.Equal(got, original) {
			t.Errorf("got the command %q after its redaction, want %q", got, original)
		}
	}
}
