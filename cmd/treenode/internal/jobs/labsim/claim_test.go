package labsim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the timed claims, and the events that extend, release and cancel.

const timedClaimEvent = "timed claim"

// timedClaim is one call of "treenode claim new --for".
type timedClaim struct {
	request
	// send sends the request, always with the same ID unless it waits.
	send func(context.Context, *client.Client) (wire.Chosen, error)
	// These are from the response.
	consumer string
	devices  []*device
}

// held reports whether the claim certainly exists, unless a backup was restored.
func (c *timedClaim) held() bool {
	end, _ := c.ends.bounds(time.Now(), c.lab.restoredAt)
	return c.consumer != "" && !c.released && time.Now().Before(end)
}

// mayHaveExtraTime reports whether a timed claim has met an outage. An election alone is none.
func (r *request) mayHaveExtraTime() bool {
	entries := r.lab.journal.since(r.submitted)
	for i, e := range entries[1:] {
		before := entries[i]
		if r.claimIn(before.facts) != nil && (e.restarts || elapsed(before.logTime, e.logTime) >= longestElection) {
			return true
		}
	}
	return r.lab.restoredAt.After(r.submitted)
}

// heldClaim returns a timed claim that is held, and makes one if there is none. It may return nil.
func (a *action) heldClaim() *timedClaim {
	if c := pickIf(a.Rand, a.claims, (*timedClaim).held); c != nil {
		return c
	}
	if c := (&action{a.lab, a.Rand, timedClaimEvent}).claimForAWhile(); c.held() {
		return c
	}
	return nil
}

func (a *action) claimForAWhile() *timedClaim {
	return a.claimOn(pick(a.Rand, a.people), a.busyMachine())
}

// claimOn makes a timed claim of one GPU or two. It may wait, search without waiting, or name the GPUs.
func (a *action) claimOn(user *person, m *machine) *timedClaim {
	c := a.newClaim(user, m)
	if len(m.gpus) > 1 && a.IntN(3) == 0 {
		c.gpus = 2
	}
	switch a.IntN(3) {
	case 0:
		for _, i := range a.Perm(len(m.gpus))[:c.gpus] {
			c.named = append(c.named, m.gpus[i])
		}
	case 1:
		c.wait = seconds(a.Rand, 10, 60)
	}
	return a.claim(c)
}

func (a *action) newClaim(user *person, m *machine) *timedClaim {
	return &timedClaim{lab: a.lab, user: user, machine: m, gpus: 1, limit: seconds(a.Rand, 10, 50)}
}

// claim sends a timed claim, and returns it after the response.
func (a *action) claim(c *timedClaim) *timedClaim {
	c.name, c.submitted = fmt.Sprint("c", len(a.claims)+1), time.Now()
	c.canceled, c.released = c.user.removing || c.user.canceling > 0, c.user.releasing
	a.claims, a.byName[c.name] = append(a.claims, c), &c.request
	a.happens("%s by %s on %s --gpus %d --for %v --wait %v, names: %v", c.name, c.user.name, c.machine.name, c.gpus, c.limit, c.wait, c.named)
	c.prepare()
	end := c.ends.add(c.limit)
	c.asking = true
	chosen, err := c.sendAs(c.user)
	c.asking, c.ended = false, time.Now()
	a.logf("%s: %v, %v", c.name, chosen.Allocations, err)
	switch {
	case a.ctx.Err() != nil:
	case err == nil:
		c.consumer = chosen.Consumer
		c.devices = filter(c.machine.gpus, func(d *device) bool {
			return slices.ContainsFunc(chosen.Allocations, func(a wire.ChosenAllocation) bool { return a.Name == d.String() })
		})
		end.sent, end.acknowledged = later(end.sent, c.heard.Add(-clockError)), time.Now()
	case isRefusal(err) && c.barredSince(c.submitted), client.IsUnknown(err) && c.barredSince(c.submitted):
	case client.CodeOf(err) == wire.CodeLimitExceeded && c.tooLong():
	case c.wait == 0 && client.CodeOf(err) == wire.CodeClusterMismatch && a.restoredAt.After(c.submitted):
	case c.named != nil && client.IsRejected(err):
		c.checkNamedRejection(err)
	default:
		c.checkRejection(err)
	}
	return c
}

// latestDevices returns the GPUs of the claim's latest grant. If a restore has lost the claim, the repeated request can get
// different GPUs.
func (c *timedClaim) latestDevices() []*device {
	if len(c.grants) < 2 || !c.lab.restoredAt.After(c.submitted) {
		return c.devices
	}
	latest := c.grants[len(c.grants)-1]
	return filter(c.machine.gpus, func(d *device) bool { return latest.amounts[slot{d.String(), gpu.Class}] > 0 })
}

// checkNamedRejection checks that a claim for named GPUs was refused for a reason.
func (c *timedClaim) checkNamedRejection(err error) {
	l, since := c.lab, c.submitted.Add(-clockError)
	// The claim has no place in the queue, so a better score does not let it pass a waiting claim.
	queued := slices.Concat(l.mayBeAhead(&c.request, nil, l.journal.latest()), filter(l.allRequests(), (*request).waiting))
	reserved := !c.bypasses() && slices.ContainsFunc(queued, c.competes)
	explained := slices.ContainsFunc(l.journal.since(since), func(e *entry) bool {
		o := queueState{e.facts, l, e.logTime}
		return o.exceeds(&c.request, anyQuota) || slices.ContainsFunc(c.named, func(d *device) bool {
			s := e.inventory(slot{d.String(), gpuClass})
			return s.operatorCordon || e.used(s.slot, everyClaim) >= s.capacity || o.wasRefused(s)
		})
	})
	if !reserved && !explained && !c.user.unsettled() && c.connectedSince().Before(since) {
		l.fail(accurate, "%s is refused, although its GPUs are free: %v", c, err)
	}
}

// prepare sets c.send.
func (c *timedClaim) prepare() {
	forSeconds, details := int64(c.limit/time.Second), &wire.ConsumerDetails{Login: c.user.name}
	requestID, err := client.NewRequestID()
	must(err)
	if c.named != nil {
		id := uuid.NewString()
		claim, chosen := wire.ConsumerClaim{UUID: id, Details: details}, wire.Chosen{Consumer: id}
		for _, d := range c.named {
			claim.Allocations = append(claim.Allocations, wire.Allocation{Provider: d.String(), Resources: map[string]int64{gpuClass: 1}})
			chosen.Allocations = append(chosen.Allocations, wire.ChosenAllocation{Name: d.String()})
		}
		txn := wire.Txn{Ops: []wire.Op{
			claimOp(claim),
			{Hold: &wire.HoldConsumer{Consumer: id, ForSeconds: forSeconds}},
			{NameConsumer: &wire.NameConsumer{Consumer: id, Name: c.name}},
		}}
		c.send = func(ctx context.Context, api *client.Client) (wire.Chosen, error) {
			_, err := api.Txn(client.WithRequestID(ctx, requestID), txn)
			return chosen, err
		}
		return
	}
	find := wire.FindClaim{Question: c.question(), Name: c.name, ForSeconds: forSeconds, Details: details}
	find.Question.Below = c.machine.name
	c.send = func(ctx context.Context, api *client.Client) (wire.Chosen, error) {
		if c.wait == 0 {
			ctx = client.WithRequestID(ctx, requestID)
		}
		result, err := api.ClaimInTurn(client.WithFollowRestore(ctx), find, c.wait, func(w wire.Waiting) { c.lab.locked(func() { c.hear(w) }) })
		if err != nil {
			return wire.Chosen{}, err
		}
		return result.Chosen[0], nil
	}
}

func (c *timedClaim) sendAs(p *person) (chosen wire.Chosen, _ error) {
	err := c.lab.command(p, func(ctx context.Context, api *client.Client) (err error) {
		chosen, err = c.send(ctx, api)
		return err
	})
	return chosen, err
}

func repeatRequest(a *action) {
	c := pickIf(a.Rand, a.claims, func(c *timedClaim) bool { return c.consumer != "" && c.wait == 0 })
	if c == nil {
		return
	}
	a.happens("%s", c.name)
	sent := time.Now()
	end := c.ends.add(c.limit) // a backup may lack the request, which then runs again
	chosen, err := c.sendAs(c.user)
	if a.restoredAt.After(c.submitted) {
		return
	}
	c.ends = filter(c.ends, func(e *endRequest) bool { return e != end })
	switch {
	case isRefusal(err) && c.user.barred.since(sent):
	case client.IsRejected(err), err == nil && chosen.Consumer != c.consumer:
		a.fail(durable, "the repeated request for %s got %+v, %v; want consumer %s", c.name, chosen, err, c.consumer)
	}
}

// ownerOrAdmin returns somebody who may change a person's claim.
func (a *action) ownerOrAdmin(owner *person) *person { return pick(a.Rand, []*person{owner, a.admin}) }

func hasOwnClaim(j *labJob) bool { return j.running() && j.claim == nil }

func extend(a *action) {
	length := seconds(a.Rand, 3, 40)
	if j := pickIf(a.Rand, a.jobs, hasOwnClaim); j != nil && a.IntN(2) == 0 {
		a.extend(&j.request, j.consumer, length)
	} else if c := pickIf(a.Rand, a.claims, (*timedClaim).held); c != nil {
		a.extend(&c.request, c.consumer, length)
	}
}

func (a *action) extend(r *request, consumer string, length time.Duration) {
	a.happens("%s --for %v", r, length)
	hold := wire.HoldRequest{ForSeconds: int64(length / time.Second)}
	if r.job != nil {
		hold.LeaseSeconds = int64(lease / time.Second)
	}
	end := r.ends.add(length)
	err := a.command(a.ownerOrAdmin(r.user), func(ctx context.Context, c *client.Client) error {
		_, err := c.ExtendHold(ctx, consumer, hold)
		return err
	})
	a.logf("extension: %v", err)
	switch {
	case err == nil:
		end.acknowledged = time.Now()
	case client.IsRejected(err):
		r.ends = filter(r.ends, func(e *endRequest) bool { return e != end })
		a.checkRefusedExtension(r, consumer, end, err)
	}
}

// checkRefusedExtension checks that only a longest duration or a backfill keeps a claim from being extended.
func (l *lab) checkRefusedExtension(r *request, consumer string, end *endRequest, err error) {
	othersWait := slices.ContainsFunc(l.allRequests(), func(other *request) bool {
		return other != r && (other.asking || other.lingers() || other.returning() || later(other.lastGranted, other.ended).After(end.sent.Add(-clockError)))
	})
	explained := l.journal.anySince(end.sent.Add(-clockError), func(b *facts) bool {
		c := b.claims[consumer]
		if c == nil || (c.hold.Backfill && othersWait) {
			return true
		}
		longest := b.longest(c.user)
		return longest > 0 && time.Since(l.realTime(c.created))+end.length > longest-clockError-l.driftSince(end.sent)
	})
	if isLackOfRoom(err) && !explained && l.timeSteadySince(r.submitted) {
		l.fail(undisturbed, "%s cannot be extended: %v", r, err)
	}
}

func release(a *action) {
	if j := pickIf(a.Rand, a.jobs, hasOwnClaim); j != nil && a.IntN(3) > 0 {
		a.happens("%s", j)
		a.release(a.ownerOrAdmin(j.user), &j.request, j.consumer)
	} else if c := pickIf(a.Rand, a.claims, (*timedClaim).held); c != nil {
		a.happens("%s", c)
		a.release(a.ownerOrAdmin(c.user), &c.request, c.consumer)
	}
}

// release releases a consumer of a job or of a timed claim.
func (l *lab) release(by *person, r *request, consumer string) {
	r.released = true
	sent := time.Now()
	err := l.command(by, func(ctx context.Context, c *client.Client) error {
		_, err := c.Release(ctx, consumer)
		return err
	})
	l.logf("release: %v", err)
	if err == nil && (r.job == nil || r.job.consumer == consumer) {
		r.releasedAt = sent
	}
	if err == nil && r.job != nil {
		r.job.recordEarlyRelease(consumer, sent)
	}
}

// cancelCutOff cuts a waiting job's machine off, and meanwhile cancels all waiting claims of its user.
func (a *action) cancelCutOff(r *request) {
	p := r.user
	a.happens("all of %s, while %s is cut off", p.name, r)
	defer r.machine.unreachable.begin()()
	defer a.cut(r.machine.name)()
	a.sleep(between(a.Rand, time.Second, 3*lease))
	defer p.canceledAll.begin()()
	p.canceling++
	defer func() { p.canceling-- }()
	for _, other := range a.allRequests() {
		if other.user == p && other.alive() && (other.job == nil || other.job.started.IsZero()) {
			other.canceled = true
		}
	}
	sent := time.Now()
	err := a.command(a.admin, func(ctx context.Context, c *client.Client) error {
		_, err := c.CancelAllWaiting(ctx, client.OwnerFilter{User: p.name})
		return err
	})
	a.logf("cancellation: %v", err)
	if err != nil {
		a.sleep(commandTimeout) // the request may still be on its way
	} else if len(r.grants) == 0 && a.timeSteadySince(r.submitted) && sent.Sub(r.queued) > a.driftSince(r.submitted) {
		r.canceledAt = sent
	}
}

// cancelWaitingClaim lets anybody try to cancel a waiting claim. Only administrators and the owner may.
func cancelWaitingClaim(a *action) {
	r := pickIf(a.Rand, a.allRequests(), (*request).waiting)
	if r == nil {
		return
	}
	by := pick(a.Rand, []*person{a.admin, r.user, pick(a.Rand, a.people)})
	if r.job != nil && a.IntN(3) == 0 {
		a.cancelCutOff(r)
		return
	}
	if by.busy {
		by = a.admin
	}
	if by != a.admin { // their rights must not change meanwhile
		by.busy = true
		defer func() { by.busy = false }()
	}
	a.happens("%s by %s", r, by.name)
	allowed := by.account().role == roleAdmin || by == r.user && by.account().role == roleUser
	var id string
	_ = a.command(a.admin, func(ctx context.Context, c *client.Client) error { // after an error, nothing is canceled
		queue, err := c.Queue(ctx, client.OwnerFilter{})
		if i := slices.IndexFunc(queue.Claims, func(q wire.QueuedClaim) bool { return queuedName(q) == r.name }); i >= 0 {
			id = queue.Claims[i].ID
		}
		return err
	})
	if id == "" {
		return
	}
	r.canceled = r.canceled || allowed
	sent := time.Now()
	err := a.command(by, func(ctx context.Context, c *client.Client) error {
		_, err := c.CancelWaiting(ctx, id)
		return err
	})
	a.logf("cancellation: %v", err)
	switch {
	case err == nil && !allowed:
		a.fail(authorized, "%s, %s, could cancel %s of %s", by.name, by.account().role, r, r.user.name)
	case isRefusal(err) && allowed && !by.unsettled():
		a.fail(undisturbed, "%s, %s, may not cancel %s of %s: %v", by.name, by.account().role, r, r.user.name, err)
	case err == nil:
		r.canceledAt = sent
	}
}
