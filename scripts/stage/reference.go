package stage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/local"
)

// ExitMissing is the exit code of any script whose Debian packages are not installed.
const ExitMissing = 3

// ErrMissing reports that required Debian packages are not installed.
var ErrMissing = errors.New("packages are not installed")

// referenceTailBytes is how much of the reference's output an error includes.
const referenceTailBytes = 1000

// Reference is the reference Placement service that scripts/placement-oracle runs.
type Reference struct {
	URL     string
	process *exec.Cmd
	exited  chan struct{}
	output  bytes.Buffer // complete once exited is closed
}

// StartReference runs script and waits until the service responds. The error wraps ErrMissing if its
// packages are not installed.
func StartReference(ctx context.Context, script string) (*Reference, error) {
	ports, err := local.FreePorts(1)
	if err != nil {
		return nil, err
	}
	r := &Reference{URL: "http://" + local.Loopback(ports[0]), exited: make(chan struct{})}
	r.process = exec.Command(script, fmt.Sprint(ports[0])) //nolint:gosec // the caller's own program
	r.process.Stdout, r.process.Stderr = &r.output, &r.output
	if err := local.StartBound(r.process, syscall.SIGTERM); err != nil {
		return nil, fmt.Errorf("the reference failed to start: %w", err)
	}
	go func() { defer close(r.exited); _ = r.process.Wait() }() // ProcessState has the exit status
	ctx, cancel := context.WithTimeout(ctx, WaitTimeout)
	defer cancel()
	for !responds(ctx, r.URL) {
		select {
		case <-r.exited:
			output := r.output.Bytes()
			err := fmt.Errorf("the reference exited: %s\n%s", r.process.ProcessState, output[max(0, len(output)-referenceTailBytes):])
			if r.process.ProcessState.ExitCode() == ExitMissing {
				err = fmt.Errorf("%w: %w", ErrMissing, err)
			}
			return nil, err
		case <-ctx.Done():
			r.Stop()
			return nil, fmt.Errorf("the reference does not respond: %w", ctx.Err())
		case <-time.After(pollInterval):
		}
	}
	return r, nil
}

func responds(ctx context.Context, url string) bool {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/", nil)
	if err != nil {
		return false
	}
	r.Close = true // the service closes connections unannounced
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// Stop stops the service. Its script cleans up.
func (r *Reference) Stop() {
	_ = r.process.Process.Signal(syscall.SIGTERM) // it may have ended by itself
	select {
	case <-r.exited:
	case <-time.After(WaitTimeout):
		_ = r.process.Process.Kill()
	}
}
