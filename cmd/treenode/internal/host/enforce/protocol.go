package enforce

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/guard"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/sleep"
)

const (
	socketFile = "enforce.sock"
	// callTimeout limits a request to the agent. It allows for the cluster's response and the guard's.
	callTimeout = clusterTimeout + guard.Timeout
	// restartTimeout is how long a job waits for an agent or a guard that is down. systemd restarts a crashed agent
	// after 10 seconds, and a submitted job's offer lasts for 20 seconds.
	restartTimeout = 12 * time.Second
	retryInterval  = 100 * time.Millisecond

	// opDriver runs nvidia-smi for a caller that cannot open the GPUs. The agent passes other operations to the guard.
	opDriver guard.Op = "driver"
)

var errOff = errors.New("the agent does not enforce claims")

type request struct {
	Op    guard.Op `json:"op"`
	Claim string   `json:"claim,omitempty"`
}

type response struct {
	guard.Response
	// Busy is set if the caller has too many requests, and Down if the guard cannot be reached.
	Busy bool `json:"busy,omitempty"`
	Down bool `json:"down,omitempty"`

	Driver *driverResult `json:"driver,omitempty"`
}

// driverResult is the result of nvsmi.Runner.Query.
type driverResult struct {
	Report       nvsmi.Report       `json:"report"`
	NotInstalled bool               `json:"not_installed,omitempty"`
	TimedOut     bool               `json:"timed_out,omitempty"`
	Output       *nvsmi.OutputError `json:"output,omitempty"`
	Other        string             `json:"other,omitempty"`
}

func newDriverResult(report nvsmi.Report, err error) *driverResult {
	r := &driverResult{Report: report, NotInstalled: errors.Is(err, nvsmi.ErrNotInstalled), TimedOut: errors.Is(err, nvsmi.ErrTimeout)}
	r.Output, _ = errors.AsType[*nvsmi.OutputError](err)
	if err != nil {
		r.Other = err.Error()
	}
	return r
}

func (r *driverResult) err() error {
	switch {
	case r.NotInstalled:
		return nvsmi.ErrNotInstalled
	case r.TimedOut:
		return nvsmi.ErrTimeout
	case r.Output != nil:
		return r.Output
	case r.Other != "":
		return errors.New(r.Other)
	}
	return nil
}

// SocketPath returns the path of the agent's socket in a run directory.
func SocketPath(runDir string) string { return filepath.Join(runDir, socketFile) }

func isOn(runDir string) bool {
	_, err := os.Lstat(SocketPath(runDir))
	return runDir != "" && !errors.Is(err, fs.ErrNotExist)
}

// call sends a request to the agent. It tries again while the agent is busy, and for up to wait while the agent or the
// guard is down. The error is errOff if there is no socket.
func call(ctx context.Context, runDir string, req request, wait time.Duration) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for start := time.Now(); isOn(runDir); {
		resp, err := guard.Call[response](ctx, SocketPath(runDir), req)
		down := err != nil || resp.Down
		if err != nil {
			err = fmt.Errorf("the service treenode-agent does not respond: %w", err)
		} else if resp.Error != "" {
			err = errors.New(resp.Error)
		}
		if again := resp.Busy || (down && time.Since(start) < wait); !again {
			return resp, err
		}
		if !sleep.For(ctx, retryInterval) {
			return resp, err
		}
	}
	return response{}, errOff
}

// Status asks the agent for the guard's status.
func Status(ctx context.Context, runDir string) (guard.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	resp, err := call(ctx, runDir, request{Op: guard.OpStatus}, 0)
	return resp.Response, err
}
