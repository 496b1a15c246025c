package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

// send completes n batches, one after another.
func send(p *Pacer, n, calls int, took time.Duration, succeeded bool) {
	for range n {
		b := p.Begin(calls)
		time.Sleep(took)
		p.End(b, succeeded)
	}
}

// wantDelay checks the result of Delay. A want of 0 stands for waiting for a batch in flight.
func wantDelay(t *testing.T, when string, p *Pacer, limit int, want time.Duration) {
	t.Helper()
	if got, ok := p.Delay(limit); got != want || ok != (want > 0) {
		t.Errorf("%s: Delay(%d) = %v, %v; want %v, %v", when, limit, got, ok, want, want > 0)
	}
}

func TestDelay(t *testing.T) {
	for _, c := range []struct {
		name              string
		calls             int
		took, flush, want time.Duration
	}{
		{"loopback", 1, ms / 2, 0, 0},
		{"busy processors", 256, 20 * ms, 0, 0},
		{"zones", 1, 2 * ms, 0, minGap},
		{"regions", 1, 20 * ms, 0, 2 * ms},
		{"regions and many calls", 64, 30 * ms, 0, 3 * ms},
		{"regions and slow disks", 1, 28 * ms, 8 * ms, 8 * ms},
		{"zones and slow disks", 1, 10 * ms, 8 * ms, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &Pacer{Flush: func() time.Duration { return c.flush }}
			send(p, maxSamples, c.calls, c.took, true)
			if got, ok := p.Delay(10); got != 0 || !ok {
				t.Errorf("%s: Delay with nothing in flight = %v, %v; want 0, true", c.name, got, ok)
			}
			p.Begin(1)
			wantDelay(t, c.name, p, 10, c.want)
			wantDelay(t, c.name+", at the limit", p, 1, 0)
		})
	}
}

func TestEstimateFollowsOnlyLastingChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(Pacer)
		send(p, maxSamples, 1, 20*ms, true)
		send(p, 100, 1, 0, false)
		send(p, 3, 1, 0, true)
		send(p, 3, 1, time.Second, true)
		p.Begin(1)
		wantDelay(t, "after quick failures and a few outliers", p, 10, 2*ms)
		send(p, maxSamples/2, 1, ms/2, true)
		wantDelay(t, "after the receiver has come near", p, 10, 0)
	})
}

func TestHungReceiverGetsOneBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(Pacer)
		send(p, maxSamples, 1, 20*ms, true)
		b := p.Begin(1)
		time.Sleep(100 * ms)
		wantDelay(t, "while a batch is overdue", p, 10, 0)
		p.End(b, false)
		b = p.Begin(1)
		wantDelay(t, "after its timeout", p, 10, 0)
		p.End(b, true)
		p.Begin(1)
		wantDelay(t, "after a success", p, 10, 2*ms)
	})
}
