package enforce

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"syscall"

	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/host/guard"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// launcherArg selects the launcher. The descriptor for its report, the run directory, the claim and the command follow.
const launcherArg = "tn-launcher"

// launchReport is what the launcher tells the supervisor.
type launchReport struct {
	Admitted guard.Response
	Access   access
	// Refusal is why the job was not admitted.
	Refusal string
	// StartCode and StartError are those of a process.StartError.
	StartCode  int
	StartError string
}

// The launcher branches off here, because init runs on the first thread. Only that thread has the parent-death signal,
// which the command must keep.
func init() {
	const firstCommandArg = 5
	if len(os.Args) <= firstCommandArg || os.Args[1] != launcherArg {
		return
	}
	if fd, err := strconv.Atoi(os.Args[2]); err == nil {
		syscall.CloseOnExec(fd)
		launch(fd, os.Args[3], os.Args[4], os.Args[firstCommandArg:])
	}
	os.Exit(process.CodeFailed)
}

// launch asks the agent to admit this process, and replaces the process with the command. It returns only after a failure.
func launch(fd int, runDir, claim string, args []string) {
	write := func(report launchReport) {
		data, _ := json.Marshal(report)    // the report has only strings and numbers
		_, _ = syscall.Pwrite(fd, data, 0) // if the write fails, only the reason for the exit code is lost
	}
	env := os.Environ()
	origin := guard.OwnCgroup()
	resp, err := call(context.Background(), runDir, request{Op: guard.OpAdmit, Claim: claim}, restartTimeout)
	switch {
	case errors.Is(err, errOff):
	case err != nil:
		write(launchReport{Refusal: err.Error()})
		return
	case resp.Exempt != "":
		fmt.Fprintf(os.Stderr, "treenode: warning: the job is not confined to its claim, because %s\n", resp.Exempt)
	default:
		report := launchReport{Admitted: resp.Response, Access: probeAccess()}
		renumbered := gpuenv.Renumber(env)
		report.Access.Renumbered = !slices.Equal(renumbered, env)
		env = renumbered
		write(report)
		limits := guard.LimitsLeft(origin, uint32(os.Getuid())) //nolint:gosec // a user ID
		fmt.Fprint(os.Stderr, limitWarning(origin, limits.Lowest(), guard.LimitsOf(resp.Cgroup).Lowest()))
	}
	if failed, ok := errors.AsType[*process.StartError](process.Exec(args, env)); ok {
		write(launchReport{StartCode: failed.Code, StartError: failed.Err.Error()})
	}
}

// limitWarning returns a line that says what has become of the memory limit of the cgroup that a job has left, or "" if
// that cgroup had no limit. The job's scope lacks that limit if it has no memory controller.
func limitWarning(origin string, left, inScope uint64) string {
	if left == guard.Unlimited {
		return ""
	}
	effect := "applies to the job separately"
	if inScope > left {
		effect = "does not apply to the job"
	}
	return fmt.Sprintf("treenode: warning: this machine gives the job a cgroup of its own, so the memory limit of %d MiB of %q %s\n",
		left>>20, path.Base(origin), effect)
}
