package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

func TestLastLineSaysWhyTheJobWasStopped(t *testing.T) {
	for cause, want := range map[process.Cause]string{process.Expired: "its time limit", process.Idle: "its GPUs were idle"} {
		result := process.Result{Cause: cause, Code: process.CodeExpired}
		if got := stopError(result); got == nil || !strings.Contains(got.Error(), want) {
			t.Errorf("run: got %v, want %q", got, want)
		}
		log := filepath.Join(t.TempDir(), "log")
		if err := os.WriteFile(log, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		var j submittedJob
		j.Log = []byte(log)
		j.logEnd(result, nil)
		if got, err := os.ReadFile(log); !strings.Contains(string(got), want) {
			t.Errorf("the log: got %q, %v; want %q", got, err, want)
		}
	}
}

func TestFlagsThatContradictEachOtherAreRejected(t *testing.T) {
	for words, want := range map[string]string{
		"--anywhere":                              "nothing to claim",
		"--cpus 1 --count 2":                      "only one claim",
		"--cpus 1 --spread host":                  "only one claim",
		"--cpus 1 --together host":                "only one claim",
		"--cpus 1 --anywhere --below a":           "cannot be combined",
		"--gpus 1 --gpu-ids name":                 "neither",
		"--claim a --gpus 1":                      "describes a new claim",
		"--claim a --for 1h --mem 1G":             "describes a new claim",
		"--claim a --anywhere":                    "describes a new claim",
		"--claim a --below b --user c --lease 1m": "",
		"--mem 1G --anywhere":                     "",
		"--group g:PGPU=1 --gpu-ids index":        "",
	} {
		var flags claimFlags
		cmd := new(cobra.Command)
		flags.add(cmd)
		err := errors.Join(cmd.ParseFlags(strings.Fields(words)), flags.resolve(cmd))
		if (err != nil) != (want != "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got the error %v, want %q", words, err, want)
		}
	}
}

func TestFlagsDecideTheAmountsAndTheNamesOfGPUs(t *testing.T) {
	for words, want := range map[string]gpuenv.Naming{
		"--gpus 1": gpuenv.Auto, "--gpus 1 --gpu-ids uuid": gpuenv.UUIDs, "--gpus 1 --gpu-ids index": gpuenv.Indices, "--find PGPU=1": gpuenv.UUIDs,
	} {
		o, text := orderOfFlags(t, words+" --cpus 3 --mem 2g")
		q := o.Request.Question
		if o.Job.Naming != want || q.GPUs == nil {
			t.Errorf("%s: got %s, want the naming %v, and a filter that excludes unusable GPUs", words, text, want)
		}
		if got, want := q.Groups[0].Resources, (map[string]int64{"PGPU": 1, "VCPU": 3, "MEMORY_MB": 2048}); !maps.Equal(got, want) {
			t.Errorf("%s: got the amounts %v, want %v", words, got, want)
		}
	}
}

func TestStoppedJobNeverSucceeds(t *testing.T) {
	for _, cause := range []process.Cause{process.Lost, process.Canceled, process.Expired, process.Idle, process.OutOfMemory, process.Strayed} {
		if got := cmdutil.ExitCode(stopError(process.Result{Cause: cause, Code: ExitLost})); got != ExitLost {
			t.Errorf("cause %v: got the exit code %d, want the result's %d", cause, got, ExitLost)
		}
	}
}

func TestExitCodeOfAJobThatHasNotStarted(t *testing.T) {
	attach := new(cobra.Command)
	attach.Flags().Bool(attachFlag, true, "")
	for _, c := range []struct {
		cause, err error
		want       int
	}{
		{nil, cmdutil.Usagef("wrong flag"), ExitFailed},
		{nil, &cmdutil.CodeError{Code: ExitNoRoom, Err: io.EOF}, ExitNoRoom},
		{nil, &process.StartError{Code: process.CodeNotFound}, process.CodeNotFound},
		{&process.SignalError{Signal: syscall.SIGTERM}, context.Canceled, 143},
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		if c.cause != nil {
			cancel(c.cause)
		}
		if got := cmdutil.ExitCode(MapError(attach, startFailure(ctx, c.err))); got != c.want {
			t.Errorf("%T with the cause %v: got the exit code %d, want %d", c.err, c.cause, got, c.want)
		}
		cancel(nil)
	}
}

func TestAttachedJobAppendsToItsLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	for _, text := range []string{"first", "second"} {
		var l logCopy
		err := l.open(path)
		fmt.Fprint(&l, text)
		if err := errors.Join(err, l.close()); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); string(got) != "firstsecond" {
		t.Errorf("got %q and the error %v, want the output of both jobs", got, err)
	}
}
