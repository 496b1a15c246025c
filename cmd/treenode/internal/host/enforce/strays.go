package enforce

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/guard"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/sleep"
)

// This file watches for strays: processes that have left their job's scope. A stray can open every GPU, so the
// job's renumbered indices select other cards for it.

const (
	// The pause between two scans is idleFactor times as long as the last scan took, within these bounds. The lower bound is
	// well below the time that a program needs to load CUDA.
	minLookInterval = 100 * time.Millisecond
	maxLookInterval = time.Second
	idleFactor      = 100
	// quickAttempts is how many requests for a stray are sent without a pause. The user is then warned, and further requests
	// follow at returnInterval.
	quickAttempts  = 3
	returnInterval = 5 * time.Second
	// maxStrayGrace limits the grace period of a job that is using another job's GPU.
	maxStrayGrace = 10 * time.Second
)

// strayWatcher asks for a job's strays to be moved back, and stops the job if a stray has opened the wrong GPU.
type strayWatcher struct {
	runDir, claim string
	file          *os.File // has the launchReport
	stderr        io.Writer
	grace         time.Duration
	// found is set once the job has had a stray. Its scope may then have been removed and started again.
	found atomic.Bool
	// present is set if the last scan has found a stray.
	present atomic.Bool

	attempts map[int]int // by the PID of each present stray
	// response receives the result of the request in flight, and is nil if there is none. askedAt is when the last request was
	// sent.
	response chan error
	askedAt  time.Time
	failure  error // the error of the last request
	// unchecked is set if a process may have opened a GPU outside the scope since the last scan.
	unchecked                    bool
	warnedOutside, warnedOfLimit bool
}

// watch sends at most one stop, and returns when the context ends.
func (w *strayWatcher) watch(ctx context.Context, stops chan<- process.Stop) {
	for pause := minLookInterval; ; {
		if !sleep.For(ctx, pause) {
			return
		}
		began := time.Now()
		reason := w.look(ctx)
		pause = min(max(idleFactor*time.Since(began), minLookInterval), maxLookInterval)
		if reason == "" {
			continue
		}
		select {
		case stops <- process.Stop{Result: process.Result{Cause: process.Strayed, Code: process.CodeFailed}, Reason: reason, Grace: min(w.grace, maxStrayGrace)}:
		case <-ctx.Done():
		}
		return
	}
}

// look scans the job's processes once. It returns why the job must be stopped, or "".
func (w *strayWatcher) look(ctx context.Context) string {
	report := readReport(w.file)
	if report.Admitted.Cgroup == "" {
		return ""
	}
	select {
	case w.failure = <-w.response:
		w.response = nil
	default:
	}
	members := guard.Members()
	strays := slices.DeleteFunc(slices.Clone(members), func(m guard.Member) bool { return !m.Stray || guard.IsLauncher(m.Name) })
	w.present.Store(len(strays) > 0)
	if len(strays) > 0 {
		w.found.Store(true)
		w.unchecked = true
		w.warnOfLimit(strays)
	}
	if w.response == nil {
		w.askForReturn(ctx, strays)
	}
	if !w.unchecked {
		return ""
	}
	// A GPU stays open after the move, also in child processes. So the scan after the last move checks the whole job.
	w.unchecked = len(strays) > 0 || w.response != nil || w.failure != nil
	cards := hardware.Root("/").NVIDIACards
	for _, m := range members {
		inScope := guard.CgroupRoot+m.Cgroup == report.Admitted.Cgroup
		if (!m.Stray && !inScope) || isMonitor(m.Name) {
			continue
		}
		if minor, found := report.Access.misused(openGPUs(m.PID), cards); found {
			return fmt.Sprintf("process %d (%q) has opened /dev/nvidia%d, which is not the job's GPU, while it was outside the job's cgroup", m.PID, m.Name, minor)
		}
	}
	return ""
}

// askForReturn sends a request if one is due. It does not wait, because an agent that hangs must not delay the next scan.
func (w *strayWatcher) askForReturn(ctx context.Context, strays []guard.Member) {
	// A request that has failed may have left a scope without its filter, so it is repeated even without strays.
	slow, quick := w.failure != nil, false
	attempts := map[int]int{}
	for _, m := range strays {
		attempts[m.PID] = w.attempts[m.PID] + 1
		if attempts[m.PID] > quickAttempts {
			w.warnOfStray(m)
			slow = slow || m.Movable
		} else {
			quick = quick || m.Movable
		}
	}
	w.attempts = attempts
	if due := quick || (slow && time.Since(w.askedAt) >= returnInterval); !due {
		return
	}
	response := make(chan error, 1)
	w.response, w.askedAt = response, time.Now()
	go func() {
		_, err := call(ctx, w.runDir, request{Op: guard.OpReturn, Claim: w.claim}, 0)
		response <- err
	}()
}

// warnOfStray warns once that a process stays outside the scope.
func (w *strayWatcher) warnOfStray(m guard.Member) {
	if w.warnedOutside {
		return
	}
	w.warnedOutside = true
	reason := "it belongs to another user, a container or a service"
	if m.Movable && w.failure != nil {
		reason = w.failure.Error()
	}
	fmt.Fprintf(w.stderr, "treenode: warning: process %d (%q) has left the job's cgroup, and cannot be brought back: %s. "+
		"CUDA_VISIBLE_DEVICES may select another job's GPU there\n", m.PID, m.Name, reason)
}

// warnOfLimit warns once that a stray is about to lose a memory limit that its program has set, as with "podman --memory".
func (w *strayWatcher) warnOfLimit(strays []guard.Member) {
	uid := uint32(os.Getuid()) //nolint:gosec // a user ID
	for _, m := range strays {
		if w.warnedOfLimit || !m.Movable || w.attempts[m.PID] > 0 {
			continue
		}
		if limit := guard.LimitsLeft(m.Cgroup, uid).Lowest(); limit < guard.LimitsLeft(guard.OwnCgroup(), uid).Lowest() {
			w.warnedOfLimit = true
			fmt.Fprintf(w.stderr, "treenode: warning: process %d (%q) is brought back to the job's cgroup, so the memory limit of %d MiB of %q no longer holds for it. Use --mem\n",
				m.PID, m.Name, limit>>20, path.Base(m.Cgroup))
		}
	}
}

// isMonitor reports whether a program opens all GPUs only to show their state.
func isMonitor(name string) bool {
	return slices.Contains([]string{"nvidia-smi", "nvtop", "nvitop", "gpustat", "btop"}, name)
}
