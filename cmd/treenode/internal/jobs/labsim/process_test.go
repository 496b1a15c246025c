package labsim

import (
	"bytes"
	cryptorand "crypto/rand"
	"encoding/json"
	"fmt"
	"math"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/internal/jitter"
)

// This file plays each history in a process of its own, and studies a failure. A new process has no state
// from earlier histories, lets all sources of randomness be seeded, and turns a crash into an outcome.

const (
	// historyVariable makes the test program play one history. Its value is a spec, as JSON.
	historyVariable = "LABSIM_HISTORY"
	// historyTimeout is the processor time after which a history counts as hanging. Most take less than a second.
	historyTimeout = time.Minute

	// repeats is how often a history that has failed is played again, to learn its rate.
	repeats = 10
	// maxShrinkRuns limits the histories that shrinking plays, and maxAttempts those of one smaller plan.
	maxShrinkRuns, maxAttempts = 300, 6
	maxTraceLines              = 200
)

// spec tells a process what to play.
type spec struct {
	Seed uint64
	// Omit has the streams of the steps to leave out.
	Omit []uint64
	// Dir is for the nodes' files and the outcome.
	Dir string
}

func (o spec) outcomeFile() string { return filepath.Join(o.Dir, "outcome.json") }

// playSpec is the work of a history's process.
func playSpec(t *testing.T, text string) {
	var o spec
	must(json.Unmarshal([]byte(text), &o))
	timeout := historyTimeout
	if o.Seed&(idleSeeds|pipelineSeeds) != 0 {
		timeout = idleHistoryTimeout
	}
	go panicOnHang(timeout)
	cryptotest.SetGlobalRandom(t, o.Seed)
	uuid.SetRand(cryptorand.Reader)
	rand.Seed(int64(o.Seed)) //nolint:staticcheck,gosec // Raft draws its timeouts from the global source
	jitter.Seed(o.Seed)
	p := newPlan(o.Seed)
	p.steps = filter(p.steps, func(s step) bool { return !slices.Contains(o.Omit, s.stream) })
	synctest.Test(t, func(*testing.T) {
		data, err := json.Marshal(play(p, o.Dir))
		must(err)
		must(os.WriteFile(o.outcomeFile(), data, 0o600))
	})
}

// panicOnHang ends this process with the stacks of all goroutines if it has used the given processor time, or has used almost
// none for that long. A limit on the elapsed time would also end a history that only waits for a processor, as it does while other
// tests run many processes.
func panicOnHang(timeout time.Duration) {
	const interval = time.Second
	var before, idle time.Duration
	for range time.Tick(interval) {
		var usage syscall.Rusage
		must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		used := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
		idle += interval
		if used-before > interval/50 { // polling takes less
			idle = 0
		}
		if used >= timeout || idle >= timeout {
			debug.SetTraceback("all")
			panic(fmt.Sprintf("the history hangs: it has used a processor for %v, and hardly at all for %v", used, idle))
		}
		before = used
	}
}

// playInProcess plays one history.
func playInProcess(o spec) (result outcome) {
	var err error
	if o.Dir, err = os.MkdirTemp("/dev/shm", "labsim"); err != nil { // in memory, if possible
		o.Dir, err = os.MkdirTemp("", "labsim")
	}
	must(err)
	defer os.RemoveAll(o.Dir)
	text, err := json.Marshal(o)
	must(err)
	c := exec.Command(os.Args[0], "-test.run=^TestLab$", fmt.Sprint("-simulation.logs=", *nodeLogs))
	// With one processor, the order of goroutines varies least.
	c.Env = append(os.Environ(), historyVariable+"="+string(text), "GOMAXPROCS=1", "GOGC=400", "GODEBUG=randseednop=0")
	output, runErr := c.CombinedOutput()
	if *nodeLogs {
		os.Stderr.Write(output)
	}
	data, err := os.ReadFile(o.outcomeFile())
	if err == nil {
		must(json.Unmarshal(data, &result))
	}
	if result.Violation == nil && (err != nil || runErr != nil) {
		head, _, _ := bytes.Cut(bytes.TrimSpace(output), []byte("\n\n"))
		result.Violation = &violation{Promise: "The process", Check: "crash", Text: fmt.Sprintf("%v: %s", runErr, head)}
		result.Trace = strings.Split(string(output), "\n")
		result.Trace = result.Trace[:min(len(result.Trace), maxTraceLines)]
	}
	return result
}

// playAll plays histories on all processors. It calls report for each, one call at a time, and begins no
// more once that has returned false.
func playAll(specs []spec, report func(spec, outcome) bool) {
	var mu sync.Mutex
	next := func() (o spec, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if len(specs) == 0 {
			return o, false
		}
		o, specs = specs[0], specs[1:]
		return o, true
	}
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for o, ok := next(); ok; o, ok = next() {
				result := playInProcess(o)
				mu.Lock()
				if !report(o, result) {
					specs = nil
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
}

// failures plays a history n times, and returns the outcomes that fail like first. With once, it stops at
// the first.
func failures(o spec, n int, first outcome, once bool) (same []outcome) {
	playAll(slices.Repeat([]spec{o}, n), func(_ spec, result outcome) bool {
		if result.Violation != nil && result.Violation.Check == first.Violation.Check {
			same = append(same, result)
		}
		return !once || len(same) == 0
	})
	return same
}

// attemptsFor returns how many runs show a failure with a probability of 90%, if it has the given rate.
func attemptsFor(rate float64) int {
	return max(1, min(maxAttempts, int(math.Ceil(math.Log(0.1)/math.Log(1-rate)))))
}

// study prints how often a history fails, and the fewest of its events that were found to fail in the same way.
func study(t *testing.T, seed uint64, first outcome) {
	// The test's own messages are lost if the study outlasts the test's timeout.
	fmt.Fprintf(os.Stderr, "studying seed %d: %s is broken: %s\n", seed, first.Violation.Promise, first.Violation.Text)
	failed := len(failures(spec{Seed: seed}, repeats, first, false))
	t.Logf("seed %d fails in the same way in %d of %d further runs", seed, failed, repeats)
	shortest, attempts := first, attemptsFor(float64(failed+1)/(repeats+1))
	shrink(newPlan(seed).steps, maxShrinkRuns/attempts, func(omit []uint64) bool {
		same := failures(spec{Seed: seed, Omit: omit}, attempts, first, true)
		if len(same) > 0 {
			shortest = same[0]
		}
		return len(same) > 0
	})
	t.Logf("the end of the trace of the shortest history:\n%s", shortest.lastLines())
	t.Logf("these events break %s (%s):\n%s", shortest.Violation.Promise, shortest.Violation.Text, strings.Join(shortest.Played, "\n"))
}

// shrink omits steps for as long as fails reports that the rest still fails. It calls fails at most n times.
func shrink(steps []step, n int, fails func(omit []uint64) bool) {
	var left, omitted []uint64
	for _, s := range steps {
		if !s.needed {
			left = append(left, s.stream)
		}
	}
	for size := len(left) / 2; size > 0; size /= 2 {
		for end := len(left); end > 0 && n > 0; end -= size {
			start := max(0, end-size)
			n--
			if more := slices.Concat(omitted, left[start:end]); fails(more) {
				omitted, left = more, slices.Delete(left, start, end)
			}
		}
	}
}

// saveTrace writes the whole trace of a failure to a file that outlives the test, and returns its name.
func saveTrace(seed uint64, o outcome) string {
	f, err := os.CreateTemp("", fmt.Sprintf("labsim-%d-*.txt", seed))
	must(err)
	_, err = f.WriteString(strings.Join(o.Trace, "\n") + "\n")
	must(err)
	must(f.Close())
	return f.Name()
}

func (o outcome) lastLines() string {
	return strings.Join(o.Trace[max(0, len(o.Trace)-maxTraceLines):], "\n")
}

func TestShrink(t *testing.T) {
	steps := make([]step, 20)
	for i := range steps {
		steps[i] = step{stream: uint64(i), needed: i == 5} //nolint:gosec // small
	}
	var omitted []uint64
	shrink(steps, 100, func(omit []uint64) bool {
		fails := !slices.Contains(omit, 3) && !slices.Contains(omit, 17)
		if fails {
			omitted = omit
		}
		return fails
	})
	if len(omitted) != 17 || slices.Contains(omitted, 5) {
		t.Errorf("shrink omitted %v, want all but 3, 5 and 17", omitted)
	}
}

func TestAttemptsFor(t *testing.T) {
	for rate, want := range map[float64]int{1: 1, 0.5: 4, 0.09: maxAttempts} {
		if got := attemptsFor(rate); got != want {
			t.Errorf("attemptsFor(%v) = %d, want %d", rate, got, want)
		}
	}
}
