package holds

import (
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

// Host agents send heartbeats the way holders send renewals: they are not written to the log. The
// leader writes an entry (tree.SetHeartbeats) only when an agent appears or stops, goes silent, or recovers.

const (
	// A host is silent after maxMissedHeartbeats intervals plus heartbeatSlack without a heartbeat.
	maxMissedHeartbeats = 3
	heartbeatSlack      = 5 * time.Second
	// recoveryDelay is how long a silent host must send heartbeats again before it returns to service.
	// This lets the jobs that ran there reclaim their resources first.
	recoveryDelay = time.Minute
	// A network fault is assumed if at least networkFaultMinHosts hosts, and more than one in
	// networkFaultOneIn, are overdue at once.
	networkFaultMinHosts = 10
	networkFaultOneIn    = 3
	// maxHostsPerEntry limits the host updates in one log entry.
	maxHostsPerEntry = 1000
)

// Silence summarizes the hosts that have missed their heartbeats, as seen by the leader.
type Silence struct {
	// Hosts is the number of silent hosts, and Of the number of all hosts with an agent.
	Hosts, Of int
	// Since is the last heartbeat of the host that went silent first.
	Since time.Time
	// InService is true if so many hosts went silent at once that a network fault is assumed and they
	// stay in service.
	InService bool
}

// Beat is a heartbeat from a host's agent.
type Beat struct {
	Provider tree.UUID
	// Every is the number of seconds until the next heartbeat, or 0 if the agent is stopping.
	Every uint32
}

// hostState tracks one host's heartbeats during a leader's term. Times are leaseClock times.
type hostState struct {
	intervalSeconds uint32
	lastHeartbeat   time.Duration // or when this leader started waiting for one
	aliveSince      time.Duration // start of the current run of heartbeats; 0 if none yet
}

func (t *term) recordHeartbeats(beats []Beat) {
	now := t.clock.now()
	for _, b := range beats {
		h := t.hosts[b.Provider]
		if h == nil {
			h = &hostState{}
			t.hosts[b.Provider] = h
		}
		if h.aliveSince == 0 || t.isSilent(h, now) {
			h.aliveSince = max(now, 1)
		}
		h.intervalSeconds, h.lastHeartbeat = b.Every, now
	}
}

func (t *term) isSilent(h *hostState, now time.Duration) bool {
	return now > h.lastHeartbeat+maxMissedHeartbeats*time.Duration(h.intervalSeconds)*time.Second+heartbeatSlack
}

// hostChanges returns the updates that bring s in line with the heartbeats received, and a summary of
// the silent hosts. at is the cluster time.
func (t *term) hostChanges(s *tree.State, at tree.Time) ([]tree.HeartbeatOf, Silence) {
	now := t.clock.elapsed
	var updates, newlySilent []tree.HeartbeatOf
	summary := Silence{Of: s.NumHeartbeats()}
	// Heartbeats are staggered, so hosts cut off by a network fault go silent one by one. By the time
	// the first is silent, all have passed half the timeout, so count those.
	overdue := 0
	for p, stored := range s.Heartbeats() {
		h := t.hosts[p.UUID()]
		if h == nil { // a new leader grants the full timeout
			h = &hostState{intervalSeconds: stored.Every, lastHeartbeat: now}
			t.hosts[p.UUID()] = h
		}
		if stored.SilentSince == 0 && h.intervalSeconds != 0 && now > h.lastHeartbeat+maxMissedHeartbeats*time.Duration(h.intervalSeconds)*time.Second/2 {
			overdue++
		}
		next := tree.Heartbeat{Every: h.intervalSeconds, SilentSince: stored.SilentSince}
		switch {
		case h.intervalSeconds == 0: // the agent has stopped
			next = tree.Heartbeat{}
		case t.isSilent(h, now):
			if stored.SilentSince == 0 && t.responsive {
				next.SilentSince = at - tree.Time((now - h.lastHeartbeat).Microseconds())
				newlySilent = append(newlySilent, tree.HeartbeatOf{Provider: p.UUID(), Heartbeat: next})
			}
			if stored.SilentSince != 0 {
				summary.add(stored.SilentSince)
			}
			continue
		case stored.SilentSince != 0 && h.aliveSince != 0 && now >= h.aliveSince+recoveryDelay:
			next.SilentSince = 0
		}
		if next != stored {
			updates = append(updates, tree.HeartbeatOf{Provider: p.UUID(), Heartbeat: next})
		}
	}
	if overdue < networkFaultMinHosts || overdue*networkFaultOneIn <= s.NumHeartbeats() {
		updates = append(updates, newlySilent...)
	} else if len(newlySilent) > 0 {
		summary = Silence{Of: s.NumHeartbeats(), InService: true}
		for _, p := range newlySilent {
			summary.add(p.SilentSince)
		}
	}
	for provider, h := range t.hosts {
		p, exists := s.Find(tree.ByUUID(provider))
		if !exists {
			delete(t.hosts, provider)
			continue
		}
		if _, stored := p.Heartbeat(); !stored {
			if h.intervalSeconds == 0 {
				delete(t.hosts, provider)
			} else {
				updates = append(updates, tree.HeartbeatOf{Provider: provider, Every: h.intervalSeconds})
			}
		}
	}
	return updates[:min(len(updates), maxHostsPerEntry)], summary
}

func (s *Silence) add(since tree.Time) {
	s.Hosts++
	if at := time.UnixMicro(int64(since)).UTC(); s.Since.IsZero() || at.Before(s.Since) {
		s.Since = at
	}
}

// writeHostChanges writes changes in host status to the log. If that fails, the next scan retries.
func (k *Keeper) writeHostChanges(t *term, at tree.Time) {
	changes, silence := t.hostChanges(k.View().Tree, at)
	k.silence.Store(&silence)
	if len(changes) == 0 {
		return
	}
	if err := k.Write(tree.SetHeartbeats{Heartbeats: changes}); err != nil {
		if errs.CodeIn(err) != errs.NotReady {
			k.Log.Debug("cannot write host status changes; will retry", "error", err)
		}
		return
	}
	for _, c := range changes {
		if c.SilentSince != 0 {
			k.Log.Warn("a host missed its heartbeats and is out of service until they resume", "provider", c.Provider)
		}
	}
}
