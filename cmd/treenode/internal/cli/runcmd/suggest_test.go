package runcmd

import (
	"strings"
	"testing"
)

func TestAttachCommand(t *testing.T) {
	for typed, want := range map[string]string{
		"run --gpus 1 --":                     "--gpus 1",
		"run --below box --name run --gpus 2": "--name run --gpus 2",
		"-o table run --below=box --cpus 8":   "-o table --cpus 8",
	} {
		want = "treenode submit --attach " + want + " -- echo 'a b' --below"
		if got := attachCommand(strings.Fields(typed), []string{"echo", "a b", "--below"}); got != want {
			t.Errorf("%s: got %q, want %q", typed, got, want)
		}
	}
}
