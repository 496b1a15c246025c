package enforce

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"github.com/treenode/treenode/cmd/treenode/internal/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/guard"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
)

// launcherArg selects the launcher. The descriptor for its report, the run directory, the claim and the command follow.
const launcherArg = "tn-launcher"

// launchReport is what the launcher tells the supervisor.
type launchReport struct {
	Admitted guard.Response
	// Refusal is why the job was not admitted.
	Refusal string
	// StartCode and StartError are those of a job.StartError.
	StartCode  int
	StartError string
}

// The launcher branches off here, because init runs on the first thread. Only that has the parent-death signal, which
// the command must keep.
func init() {
	const firstCommandArg = 5
	if len(os.Args) <= firstCommandArg || os.Args[1] != launcherArg {
		return
	}
	if fd, err := strconv.Atoi(os.Args[2]); err == nil {
		syscall.CloseOnExec(fd)
		launch(fd, os.Args[3], os.Args[4], os.Args[firstCommandArg:])
	}
	os.Exit(job.CodeFailed)
}

// launch has this process admitted, and replaces it with the command. It returns only after a failure.
func launch(fd int, runDir, claim string, args []string) {
	write := func(report launchReport) {
		data, _ := json.Marshal(report)    // it has only strings and numbers
		_, _ = syscall.Pwrite(fd, data, 0) // without it, only the reason for the exit code is lost
	}
	env := os.Environ()
	resp, err := call(context.Background(), runDir, request{Op: guard.OpAdmit, Claim: claim}, restartTimeout)
	switch {
	case errors.Is(err, errOff):
	case err != nil:
		write(launchReport{Refusal: err.Error()})
		return
	case resp.Exempt != "":
		fmt.Fprintf(os.Stderr, "treenode: warning: the job is not confined to its claim, because %s\n", resp.Exempt)
	default:
		write(launchReport{Admitted: resp.Response})
		env = gpuenv.Renumber(env)
	}
	if failed, ok := errors.AsType[*job.StartError](job.Exec(args, env)); ok {
		write(launchReport{StartCode: failed.Code, StartError: failed.Err.Error()})
	}
}
