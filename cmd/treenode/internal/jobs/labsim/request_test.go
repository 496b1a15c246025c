package labsim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// request is what a job and a timed claim have in common: somebody asks for resources, and may wait for them.
type request struct {
	lab  *lab
	name string  // by which the API shows it: a job's command, or a timed claim's name
	job  *labJob // nil for a timed claim

	// What was asked for.
	user *person
	// machine is where the request runs. For a submitted job, it is the waiter's machine until a machine takes the claim over.
	machine    *machine
	eligible   []*machine // where a submitted job may run
	gpus, cpus int64
	licence    bool
	named      []*device // set if a timed claim names its providers
	outer      *labJob
	limit      time.Duration // --for
	wait       time.Duration // negative for no limit
	grace      time.Duration
	fixedToken string // $TREENODE_TOKEN; if empty, the stored login is used

	// asking is set while it has a request for a new claim under way.
	asking bool
	// The times at which it was submitted, had its ticket, last heard that it waits, first heard that after
	// its latest absence, last refused a claim, and ended. A timed claim ends with its response.
	submitted, queued, heard, returned, refused, ended time.Time
	// firstRefused is when it first refused a claim, and lastGranted is when it last got one.
	firstRefused, lastGranted time.Time
	// firstBlocked and blocked are when it first and last heard that it waits for room or for a limit.
	firstBlocked, blocked time.Time
	// grants are the claims that it has got, each as it was made.
	grants []*storedClaim
	ends   ends

	// What was done to it.
	interrupted bool
	// canceled is set once somebody with the right has tried to cancel it. canceledAt is when a cancellation
	// was sent that was then acknowledged.
	canceled   bool
	canceledAt time.Time
	// released is set once somebody with the right has tried to release it. releasedAt is when a release
	// was sent that was then acknowledged.
	released   bool
	releasedAt time.Time
}

func (r *request) String() string { return r.name }

func (r *request) alive() bool { return r.ended.IsZero() }

// waiting reports whether the request has a place in the queue, as far as its client knows.
func (r *request) waiting() bool {
	return r.alive() && r.asking && !r.queued.IsZero() && !r.interrupted && !r.canceled
}

// hear records a response of the queue.
func (r *request) hear(w wire.Waiting) {
	if w.Cause != wire.WaitingForTurn && w.Cause != wire.WaitingForRoom && w.Cause != wire.WaitingForLimit {
		return // no node has responded
	}
	if time.Since(r.heard) > poll+clockError || r.lab.leadership.absent.since(r.heard) || r.refused.After(r.heard) {
		r.returned = time.Now()
	}
	r.heard = time.Now()
	if w.Cause != wire.WaitingForTurn {
		r.firstBlocked, r.blocked = cmp.Or(r.firstBlocked, r.heard), r.heard
	}
	if r.queued.IsZero() {
		r.queued = time.Now()
	}
}

// claimIn returns the request's claim in a state, or nil.
func (r *request) claimIn(b *facts) *storedClaim {
	for _, c := range slices.Backward(r.grants) {
		if b.claims[c.id] != nil {
			return b.claims[c.id]
		}
	}
	return nil
}

// wasReleased reports whether somebody's release has ended the request's latest claim.
func (r *request) wasReleased() bool {
	asked := r.released || (r.job != nil && r.job.stopAsked)
	if !asked || len(r.grants) == 0 {
		return false
	}
	_, ok := r.lab.journal.released[r.grants[len(r.grants)-1].id]
	return ok
}

func (r *request) resources() map[string]int64 {
	resources := map[string]int64{}
	for p, amount := range r.needs() {
		resources[p.class] = amount
	}
	return resources
}

// places returns the machines on which the request may get its claim.
func (r *request) places() []*machine {
	if r.eligible != nil {
		return r.eligible
	}
	return []*machine{r.machine}
}

// needs returns what the request may take of each pool, on any of its places.
func (r *request) needs() map[pool]int64 {
	needs := map[pool]int64{}
	for _, m := range r.places() {
		maps.Copy(needs, r.needsOn(m))
	}
	return needs
}

func (r *request) needsOn(m *machine) map[pool]int64 {
	needs := map[pool]int64{}
	if r.gpus > 0 {
		needs[pool{m.name, gpuClass}] = r.gpus
	}
	if r.cpus > 0 {
		needs[pool{m.name, cpuClass}] = r.cpus
	}
	if r.licence {
		needs[licencePool] = 1
	}
	return needs
}

// question returns what the command line asks for.
func (r *request) question() wire.Question {
	q := wire.Question{Groups: []wire.Group{{Resources: r.resources()}}, InOne: "machine"}
	if r.gpus > 0 {
		q.GPUs = &wire.GPUs{Count: r.gpus}
	}
	return q
}

// requestNamed returns the request with a name, or nil.
func (l *lab) requestNamed(name string) *request { return l.byName[name] }

// allRequests returns the jobs and the timed claims.
func (l *lab) allRequests() (all []*request) {
	for _, j := range l.jobs {
		all = append(all, &j.request)
	}
	for _, c := range l.claims {
		all = append(all, &c.request)
	}
	return all
}

// ends are the requests that have given a claim an end, and were not rejected.
type ends []*endRequest

// endRequest asks for an end that is length after the request takes effect, or for none if length is 0.
type endRequest struct {
	length time.Duration
	sent   time.Time
	// acknowledged is zero while the request may still take effect.
	acknowledged time.Time
}

func (e *ends) add(length time.Duration) *endRequest {
	r := &endRequest{length: length, sent: time.Now()}
	*e = append(*e, r)
	return r
}

// bounds returns between which times the claim ends, for somebody who last asked the store at asked. A
// zero time means never. A restore can undo any request before it.
func (e ends) bounds(asked, restoredAt time.Time) (earliest, latest time.Time) {
	endless := false
	for _, r := range e {
		replaced := !r.acknowledged.IsZero() && slices.ContainsFunc(e, func(next *endRequest) bool {
			known := !next.acknowledged.IsZero() && !next.acknowledged.After(asked)
			return known && next.sent.After(r.acknowledged) && next.sent.After(restoredAt)
		})
		switch {
		case replaced:
		case r.length == 0:
			endless = true
		default:
			earliest = earlier(earliest, r.sent.Add(r.length))
			latest = later(latest, earlier(r.acknowledged, time.Now()).Add(r.length))
		}
	}
	if endless {
		return earliest, time.Time{}
	}
	return earliest, latest
}

// earlier returns the earlier of two times. The zero time means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
