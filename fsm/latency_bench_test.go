package fsm

import (
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"runtime/trace"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

var besideTrace = flag.String("beside-trace", "", "file for what the runtime did in the longest wait of BenchmarkBeside: go tool trace FILE")

const (
	claimInterval    = 500 * time.Microsecond // between two claims
	minPhaseDuration = 4 * time.Second        // each phase also runs until its work is done
	slowestShown     = 5                      // slowest claims reported per phase
	besideTraced     = 10 * time.Millisecond
)

// latencySample is a claim's latency and start time, with the garbage collector's activity during it.
type latencySample struct {
	took, after       time.Duration
	cycles            uint64
	assisted, stopped time.Duration // GC assist time and stop-the-world time
}

func (w latencySample) String() string {
	return fmt.Sprintf("%v after %v (%d collections ended, %v of assists, all stopped for %v)",
		w.took.Round(10*time.Microsecond), w.after.Round(time.Millisecond), w.cycles, w.assisted.Round(10*time.Microsecond), w.stopped.Round(10*time.Microsecond))
}

// collector reads what the garbage collector has done so far.
type collector []metrics.Sample

func newCollector() collector {
	return collector{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/cpu/classes/gc/mark/assist:cpu-seconds"}, {Name: "/cpu/classes/gc/pause:cpu-seconds"},
	}
}

func (c collector) read() latencySample {
	metrics.Read(c)
	seconds := func(i int) time.Duration { return time.Duration(c[i].Value.Float64() * float64(time.Second)) }
	return latencySample{cycles: c[0].Value.Uint64(), assisted: seconds(1), stopped: seconds(2)}
}

func writeTrace(b *testing.B, r *trace.FlightRecorder) {
	b.Helper()
	f, err := os.Create(*besideTrace)
	if err != nil {
		b.Fatal(err)
	}
	if _, err := r.WriteTo(f); err != nil {
		b.Fatal(err)
	}
	if err := f.Close(); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkBeside applies claims at a steady rate to a large state in three phases: idle, during a
// snapshot, and during a digest. The garbage collector runs once per phase. It reports the highest
// latencies of each phase with the collector's activity.
func BenchmarkBeside(b *testing.B) {
	providers := *scaleProviders
	j := newTestLog(b, nil)
	scaleHosts(j, providers)
	scaleClaims(j, 0, 2*providers, providers)
	expireResults(j)
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	runtime.GC() // else the first claim pays for it
	longest, recorder := besideTraced, trace.NewFlightRecorder(trace.FlightRecorderConfig{MinAge: 2 * time.Second, MaxBytes: 64 << 20})
	if *besideTrace != "" {
		if err := recorder.Start(); err != nil {
			b.Fatal(err)
		}
		defer recorder.Stop()
	}
	claims := 0
	for b.Loop() {
		for _, work := range []struct {
			name string
			do   func(*View) error
		}{
			{"nothing", func(*View) error { return nil }},
			{"snapshot", func(v *View) error { return v.WriteSnapshot(io.Discard) }},
			{"digest", func(v *View) error { _, err := v.DigestThrough(io.Discard); return err }},
		} {
			view, done := j.m.View(), make(chan error, 1)
			go func() {
				collected := make(chan struct{})
				go func() {
					defer close(collected)
					runtime.GC()
				}()
				err := work.do(view)
				<-collected
				done <- err
			}()
			var waits []latencySample
			gc := newCollector()
			began := time.Now()
			for due := began; ; due = due.Add(claimInterval) {
				time.Sleep(time.Until(due))
				if time.Since(began) > minPhaseDuration && len(done) > 0 {
					break
				}
				claims++
				entry := EncodeBatch(j.at, [][]byte{j.command(tree.Claim{Consumers: []tree.ConsumerClaim{scaleClaim(2*providers+claims*7919, providers)}})})
				before := gc.read()
				start := time.Now()
				j.index++
				if r, err := j.m.Apply(j.index, entry); err != nil || r[0].Refused != nil {
					b.Fatalf("Apply() = %+v, %v; want the claim applied", r, err)
				}
				took, w := time.Since(start), gc.read()
				waits = append(waits, latencySample{took, start.Sub(began), w.cycles - before.cycles, w.assisted - before.assisted, w.stopped - before.stopped})
				if recorder.Enabled() && took > longest {
					longest = took
					writeTrace(b, recorder)
					due = time.Now()
				}
			}
			if err := <-done; err != nil {
				b.Fatal(err)
			}
			slices.SortFunc(waits, func(a, b latencySample) int { return int(b.took - a.took) })
			b.ReportMetric(float64(waits[0].took.Microseconds())/1000, "ms-longest/"+work.name)
			b.ReportMetric(float64(waits[len(waits)/100].took.Microseconds())/1000, "ms-p99/"+work.name)
			b.Logf("%d claims beside %s, the longest: %v", len(waits), work.name, waits[:min(slowestShown, len(waits))])
		}
	}
}
