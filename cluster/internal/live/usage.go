package live

import (
	"maps"
	"sync"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

const (
	// sampleTTL is how long the last sample of a silent agent is kept.
	sampleTTL = 24 * time.Hour
	// pruneInterval is how often expired samples, and those of removed providers, are dropped.
	pruneInterval = time.Minute
)

// Sample is one measurement of a GPU. Its JSON is part of the peer protocol.
type Sample struct {
	Provider  tree.UUID `json:"Provider"`
	MemoryMiB int64     `json:"MemoryMiB"`
	// Utilization is in percent, or -1 if unknown.
	Utilization int64 `json:"Utilization"`
	// At is the cluster's time when the leader received the sample.
	At tree.Time `json:"At,omitzero"`
}

// samples holds the latest sample of each provider. Its size is limited by the number of providers.
type samples struct {
	mu     sync.Mutex
	latest map[tree.UUID]Sample
	pruned tree.Time
}

func (s *samples) put(state *tree.State, now tree.Time, batch []Sample) {
	exists := func(provider tree.UUID) bool {
		_, ok := state.Find(tree.ByUUID(provider))
		return ok
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest == nil {
		s.latest = map[tree.UUID]Sample{}
	}
	for _, sample := range batch {
		if sample.At = now; exists(sample.Provider) {
			s.latest[sample.Provider] = sample
		}
	}
	if int64(now-s.pruned) >= pruneInterval.Microseconds() {
		s.pruned = now
		maps.DeleteFunc(s.latest, func(provider tree.UUID, sample Sample) bool {
			return int64(now-sample.At) > sampleTTL.Microseconds() || !exists(provider)
		})
	}
}

// get returns the samples of those providers that have one.
func (s *samples) get(providers []tree.UUID) []Sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found []Sample
	for _, provider := range providers {
		if sample, ok := s.latest[provider]; ok {
			found = append(found, sample)
		}
	}
	return found
}

func (s *samples) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.latest)
}
