package tree

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/bits"
	"slices"
)

// From RulesFifth on, the state keeps each user's recent GPU time, by which the fair queue orders its
// waiters. Claims without a user share the entry of the user "". An entry is written only when the user's
// GPUs change; its value at any later time follows from it.

const (
	// gpuTimeHalfLife is the age at which GPU time counts half, in microseconds.
	gpuTimeHalfLife = 7 * 24 * 60 * 60 * second
	// steadyGPUTime is the GPU time of one GPU that has been held forever: the half-life divided by ln 2.
	steadyGPUTime = gpuTimeHalfLife * 10_000_000 / 6_931_472
	// maxCountedGPUs keeps GPU time within 63 bits.
	maxCountedGPUs = 1 << 23

	// MaxGPUTimes is the number of users at which the GPU times of the lightest ones without GPUs are dropped,
	// down to half as many.
	MaxGPUTimes = 16384
	// pruneGPUTimesEvery is after how many new users that is tried again, if too many hold GPUs.
	pruneGPUTimesEvery = 1024
)

// gpuClass is the number of PGPU. The standard classes of the first release have fixed numbers.
var gpuClass = uint32(slices.Index(StandardResourceClasses(), "PGPU"))

// GPUTimeRecord is a user's recent GPU time at one moment.
type GPUTimeRecord struct {
	User string
	At   Time
	// Used is in GPU-microseconds, and Held is the number of GPUs that the user has had since At.
	Used, Held int64
}

// decay returns the share of GPU time that still counts after the given microseconds, as a fraction of 2^64.
func decay(elapsed Time) uint64 {
	share, factor := uint64(math.MaxUint64), uint64(math.MaxUint64-math.MaxUint64/steadyGPUTime) // of one microsecond
	for ; elapsed > 0; elapsed >>= 1 {
		if elapsed&1 == 1 {
			share, _ = bits.Mul64(share, factor)
		}
		factor, _ = bits.Mul64(factor, factor)
	}
	return share
}

// usedAt returns the GPU time at a later moment. It approaches that of holding r.Held GPUs forever.
func (r *GPUTimeRecord) usedAt(at Time) int64 {
	if at <= r.At {
		return r.Used
	}
	share := decay(at - r.At)
	kept, _ := bits.Mul64(uint64(r.Used), share)                                      //nolint:gosec // not negative
	added, _ := bits.Mul64(uint64(min(r.Held, maxCountedGPUs))*steadyGPUTime, ^share) //nolint:gosec // not negative
	return int64(kept + added)                                                        //nolint:gosec // at most the larger of the two factors
}

// GPUTime returns a user's recent GPU time in GPU-microseconds: the time for which the user has held
// GPUs, running claims included, halved every seven days. It is 0 before RulesFifth.
func (s *State) GPUTime(user string, at Time) int64 {
	if r, ok := s.gpuTimes.get(user); ok {
		return r.usedAt(at)
	}
	return 0
}

// gpus returns the consumer's amount of PGPU. c may be nil.
func (c *consumer) gpus() (n int64) {
	if c == nil {
		return 0
	}
	for _, a := range c.allocations {
		if a.class == gpuClass {
			n += a.amount
		}
	}
	return n
}

// chargeGPUTime records that a consumer has got its GPUs (sign 1) or given them up (sign -1). c may be nil.
func (d *draft) chargeGPUTime(c *consumer, sign int64) {
	if n := c.gpus(); n > 0 && d.rules >= RulesFifth {
		d.addGPUs(c.owner.user, sign*n, d.at)
	}
}

// addGPUs changes the number of a user's GPUs, as of a time. Added GPUs may have been held since before
// the entry's time.
func (t *tables) addGPUs(user string, gpus int64, since Time) {
	next := &GPUTimeRecord{User: user, At: since}
	if old, ok := t.gpuTimes.get(user); ok {
		next.At, next.Used, next.Held = max(since, old.At), old.usedAt(since), old.Held
	} else if n := t.gpuTimes.len(); n >= MaxGPUTimes && n%pruneGPUTimesEvery == 0 {
		t.pruneGPUTimes(since)
	}
	if gpus > 0 {
		earlier := GPUTimeRecord{At: since, Held: gpus}
		next.Used += min(earlier.usedAt(next.At), math.MaxInt64-next.Used)
	}
	next.Held += gpus
	t.gpuTimes.set(user, next)
}

func (t *tables) pruneGPUTimes(at Time) {
	var idle []GPUTimeRecord
	t.gpuTimes.ascend("", func(user string, r *GPUTimeRecord) bool {
		if r.Held == 0 {
			idle = append(idle, GPUTimeRecord{User: user, Used: r.usedAt(at)})
		}
		return true
	})
	slices.SortStableFunc(idle, func(a, b GPUTimeRecord) int { return cmp.Compare(a.Used, b.Used) })
	for _, r := range idle[:min(len(idle), t.gpuTimes.len()-MaxGPUTimes/2)] {
		t.gpuTimes.delete(r.User)
	}
}

// startGPUTimes counts the existing claims from their start, if the state has no GPU times yet.
func (t *tables) startGPUTimes() {
	if t.rules < RulesFifth || t.gpuTimes.len() > 0 {
		return
	}
	t.consumers.Ascend(UUID{}, func(_ UUID, c *consumer) bool {
		if n := c.gpus(); n > 0 {
			t.addGPUs(c.owner.user, n, c.created)
		}
		return true
	})
}

// NumGPUTimes returns the number of users whose GPU time is recorded.
func (s *State) NumGPUTimes() int { return s.gpuTimes.len() }

// GPUTimeRecords iterates over the GPU times by user.
func (s *State) GPUTimeRecords() iter.Seq[GPUTimeRecord] {
	return func(yield func(GPUTimeRecord) bool) {
		s.gpuTimes.ascend("", func(_ string, r *GPUTimeRecord) bool { return yield(*r) })
	}
}

// AddGPUTime adds a user's GPU time.
func (b *Builder) AddGPUTime(r GPUTimeRecord) { b.s.gpuTimes.set(r.User, &r) }

func (s *State) checkGPUTimes() error {
	want, have := map[string]int64{}, map[string]int64{}
	for r := range s.GPUTimeRecords() {
		if r.Used < 0 || s.rules < RulesFifth {
			return fmt.Errorf("user %q has an invalid GPU time: %+v", r.User, r)
		}
		if r.Held != 0 {
			have[r.User] = r.Held
		}
	}
	s.owners(&Owned{}, func(_ ownerKey, h *holding) bool {
		if i, found := searchAmount(h.amounts, gpuClass); found {
			want[h.owner.user] += h.amounts[i].amount
		}
		return s.rules >= RulesFifth
	})
	if s.rules >= RulesFifth && !maps.Equal(want, have) {
		return fmt.Errorf("the recorded GPU counts per user are %v, but the claims add up to %v", have, want)
	}
	return nil
}
