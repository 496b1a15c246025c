package labsim

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/google/uuid"
)

var (
	histories = flag.Int("simulation.histories", 0, "how many histories are simulated; 0 means about a minute's worth")
	firstSeed = flag.Uint64("simulation.seed", 1, "seed of the first history, incremented for each further one; 0 derives it from the time")
	keepGoing = flag.Bool("simulation.all", false, "go on after a failure, and do not shrink it")
	nodeLogs  = flag.Bool("simulation.logs", false, "print the nodes' logs")
)

const (
	defaultHistories = 85
	// fewHistories is the default under -short and -race.
	fewHistories = 3
	// coveringHistories are enough for every event to meet every kind of thing in flight.
	coveringHistories = 1000
	maxTraceLines     = 200
)

// kinds are the things in flight that an event can meet.
var kinds = []string{"job", "waiter", "claim", "watch", "request"}

// counts says how often things happened. Its keys are the constants below, and results of meeting.
type counts map[string]int

const (
	countStarted    = "started"
	countStopped    = "stopped"
	countHours      = "hours"
	countBackfilled = "backfilled"

	countAudited      = "audited"
	countOutlived     = "outlived"
	countRepeated     = "repeated"
	countWatchesEnded = "watches ended"
	// Random transactions are counted by sender and result.
	byPeople, byAgents                     = "people", "agents"
	countSent, countAccepted, countRefused = "/sent", "/accepted", "/refused"
)

func meeting(event, kind string) string { return event + "/" + kind }

// TestLab plays histories, and prints what happened in them.
func TestLab(t *testing.T) {
	first, n, began := *firstSeed, *histories, time.Now()
	if first == 0 {
		first = uint64(began.UnixNano()) //nolint:gosec // any seed will do
	}
	if n == 0 {
		if n = defaultHistories; testing.Short() || underRace {
			n = fewHistories
		}
	}
	t.Logf("seeds from %d", first)
	total, virtual := counts{}, time.Duration(0)
	for seed := first; seed < first+uint64(n); seed++ { //nolint:gosec // a small count
		p := newPlan(seed)
		o := playInBubble(t, p)
		virtual += o.virtual
		for key, count := range o.counts {
			total[key] += count
		}
		if o.violation == nil {
			continue
		}
		t.Errorf("%v: %s is broken: %s", p, o.violation.promise, o.violation.text)
		if flag.Lookup("test.failfast").Value.String() == "true" {
			return // shrinking takes minutes
		}
		if !*keepGoing {
			explain(t, p, o)
			return
		}
		t.Logf("the end of its trace:\n%s", o.lastLines())
	}
	t.Logf("%d histories in %v, with %v of virtual time: %d jobs started, %d were judged as backfill, %d were stopped; GPU-hours were checked in %d",
		n, time.Since(began).Round(time.Second), virtual.Round(time.Second), total[countStarted], total[countBackfilled], total[countStopped], total[countHours])
	t.Logf("across changes of accounts: %d changes were audited, %d of them by a job that outlived its rights; %d requests were repeated; %d watches ended",
		total[countAudited], total[countOutlived], total[countRepeated], total[countWatchesEnded])
	for _, by := range []string{byPeople, byAgents} {
		sent, accepted, refused := total[by+countSent], total[by+countAccepted], total[by+countRefused]
		t.Logf("%s sent %d random transactions; %d accepted and %d refused ones were judged", by, sent, accepted, refused)
		if n >= defaultHistories && min(accepted, refused) <= sent/10 {
			t.Errorf("%s: want more than a tenth of each", by)
		}
	}
	compared, unknown := total[countMirrored], total[countMirrorUnknown]
	t.Logf("mirrors were compared with the store %d times, %d of them during a fault; %d times the state was not recorded", compared, total[countMirroredFault], unknown)
	if n >= defaultHistories && compared <= unknown {
		t.Error("want most comparisons of mirrors to find their state")
	}
	table, never := meetings(total)
	t.Logf("how often each event met each kind of thing in flight:\n%s", table)
	if n >= coveringHistories && len(never) > 0 {
		t.Errorf("these never met: %q", never)
	}
}

// explain shrinks a plan that has failed, and prints its events and its trace.
func explain(t *testing.T, p plan, o outcome) {
	shrink(p, func(smaller plan) bool {
		again := playInBubble(t, smaller)
		fails := again.violation != nil && again.violation.check == o.violation.check
		if fails {
			o = again
		}
		return fails
	})
	t.Logf("the end of the trace of the shortest history:\n%s", o.lastLines())
	t.Logf("these events break %s (%s):\n%s", o.violation.promise, o.violation.text, strings.Join(o.played, "\n"))
	t.Logf("to repeat: go test ./cmd/treenode/internal/labsim -simulation.histories=1 -simulation.seed=%d", p.seed)
}

func (o outcome) lastLines() string {
	return strings.Join(o.trace[max(0, len(o.trace)-maxTraceLines):], "\n")
}

// meetings returns the table of the summary, and the pairs that never happened.
func meetings(total counts) (table string, never []string) {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\t"+strings.Join(kinds, "\t"))
	for _, e := range slices.Concat(events, accessEvents, queueEvents, mirrorEvents) {
		fmt.Fprint(w, e.name)
		for _, kind := range kinds {
			key := meeting(e.name, kind)
			if fmt.Fprint(w, "\t", total[key]); total[key] == 0 {
				never = append(never, key)
			}
		}
		fmt.Fprintln(w)
	}
	must(w.Flush())
	return b.String(), never
}

func playInBubble(t *testing.T, p plan) (o outcome) {
	dir, err := os.MkdirTemp("/dev/shm", "labsim") // in memory, if possible
	if err != nil {
		dir = t.TempDir()
	}
	defer os.RemoveAll(dir)
	// synctest.Test ends the calling test if the bubble's test has failed, so each gets a subtest.
	t.Run(fmt.Sprint(p.seed), func(t *testing.T) {
		synctest.Test(t, func(*testing.T) {
			// The timestamps of request IDs are monotonic within a process, but every bubble starts at the
			// same time. Advance the clock past them.
			time.Sleep(time.Until(time.Unix(uuid.Must(uuid.NewV7()).Time().UnixTime())) + time.Second)
			o = play(p, dir)
		})
	})
	return o
}
