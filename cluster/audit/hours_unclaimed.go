package audit

import (
	"slices"
	"strconv"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// This file counts the time for which jobs ran without a claim: after their lease had expired, or while
// a restored cluster lacked their claim.

// reclaimWithin is how soon after a restore a claim must be made again to count as having run meanwhile.
const reclaimWithin = 15 * time.Minute

// addRunningUnclaimed adds the jobs that agents report now.
func (l *ledger) addRunningUnclaimed() {
	for r := range l.q.State.ExpiredClaims() {
		c := &ledgerClaim{user: r.Person(), project: r.Project}
		until := l.q.State.RunsUntil(&r, tree.Time(l.q.Now.UnixMicro()))
		for _, a := range r.Allocations {
			if a.Class == l.q.Class {
				key := allocationKey{r.Consumer.String(), a.Provider.UUID.String()}
				l.countPeriod(c, key, a.Amount, time.UnixMicro(int64(r.Counted)), time.UnixMicro(int64(until)))
			}
		}
		l.assign(c)
	}
}

// addUnclaimed adds the periods among a command's values; see tree.ChangedUnclaimed.
func (l *ledger) addUnclaimed(values []Value) {
	var (
		c           ledgerClaim
		from, until time.Time
	)
	for i := range values {
		v := &values[i]
		if v.Kind != string(tree.ChangedUnclaimed) {
			continue
		}
		switch v.Field { // the line's checksum vouches for the formats
		case "from":
			c = ledgerClaim{}
			from = l.corrections.parse(v.After)
		case "until":
			until = l.corrections.parse(v.After)
		case "user":
			c.user = v.After
		case "project":
			c.project = v.After
		case "amount":
			if amount, _ := strconv.ParseInt(v.After, 10, 64); v.Class == l.q.Class {
				l.countPeriod(&c, allocationKey{v.Consumer, v.Provider}, amount, from, until)
				l.assign(&c)
			}
		}
	}
}

// lastSeen returns the times up to which the claims that a command has ended count, by consumer, if those
// are earlier than the command; see tree.State.BeforeOutage.
func (l *ledger) lastSeen(values []Value) (times map[string]time.Time) {
	for i := range values {
		v := &values[i]
		if v.Kind != string(tree.ChangedUnclaimed) || v.Field != "last_seen" {
			continue
		}
		if times == nil {
			times = map[string]time.Time{}
		}
		times[v.Consumer] = l.corrections.parse(v.After)
	}
	return times
}

// countedUntil returns the time up to which an allocation counts that was last seen before it expired. If its job
// turned up later, a period began at that time. The allocation then takes over the part of the period before
// the expiry, because only for an allocation can the ledger tell what a restored cluster and its predecessor
// have both counted.
func (l *ledger) countedUntil(v *Value, seen, expired time.Time) time.Time {
	p, ok := l.periods[allocationKey{v.Consumer, v.Provider}]
	if !ok || !p.from.Equal(seen) {
		return earlier(seen, expired)
	}
	until := earlier(p.until, expired)
	amount, _ := strconv.ParseInt(v.Before, 10, 64) // the line's checksum vouches for the format
	owner := &ledgerClaim{user: p.user, project: p.project}
	l.count(owner, v.Provider, -amount, seen, until)
	l.assign(owner)
	return until
}

// A period is a time for which a job used an allocation without a claim.
type period struct {
	from, until   time.Time
	user, project string
	// gaps is len(ledger.gaps) when the period was counted.
	gaps int
}

// countPeriod counts a period, and takes back the time that is thereby counted twice.
//
// That happens if a backup has the job's record: both the restored cluster and its predecessor then report the time
// from the backup on, each in pieces of its own. The scan goes back in time, so it has already counted the pieces of
// the restored cluster when it meets those of the predecessor. l.periods has the piece that it met last, joined with
// those that touch it.
func (l *ledger) countPeriod(c *ledgerClaim, key allocationKey, amount int64, from, until time.Time) {
	if !until.After(from) {
		return
	}
	l.count(c, key.provider, amount, from, until)
	joined := period{from, until, c.user, c.project, len(l.gaps)}
	counted, ok := l.periods[key]
	gapBetween := counted.gaps < len(l.gaps)
	switch {
	case !ok:
	case gapBetween && counted.from.Before(until):
		// A restored cluster has reported time from before its own start. Only the predecessor knows what
		// happened then. If counted began at until or later, the backup was made after this piece.
		restoredAt := l.gaps[counted.gaps].To
		l.count(c, key.provider, -amount, later(from, counted.from), earlier(counted.until, restoredAt))
		if !counted.until.Before(from) {
			joined.from = earlier(from, counted.from)
		}
	case !gapBetween && !counted.from.After(until):
		// The pieces of one cluster only touch. They overlap if the case above has extended counted.
		l.count(c, key.provider, -amount, later(from, counted.from), earlier(until, counted.until))
		joined.from = earlier(from, counted.from)
		joined.until = later(until, counted.until)
	}
	if ok || len(l.periods) < maxHoursEntries {
		l.periods[key] = joined
	}
}

type allocationKey struct{ consumer, provider string }

// A beginning is when an allocation was made.
type beginning struct {
	allocationKey
	at time.Time
}

// noteBeginning remembers an allocation while it could be among the first of a restored cluster.
func (l *ledger) noteBeginning(v *Value, at time.Time) {
	for len(l.beginnings) > 0 && (l.beginnings[0].at.Sub(at) > reclaimWithin || len(l.beginnings) >= maxHoursEntries) {
		l.beginnings = l.beginnings[1:]
	}
	l.beginnings = append(l.beginnings, beginning{allocationKey{v.Consumer, v.Provider}, at})
}

// A commandID identifies the execution of a command, across clusters.
type commandID struct {
	request string
	index   uint64
}

// A restore is the start of a cluster from a backup.
type restore struct {
	// gap is its position in ledger.gaps.
	gap int
	// backup is the last command in the backup, or zero if that is unknown. inBackup is set once the scan has
	// reached that command, so that the backup includes the line being undone.
	backup   commandID
	inBackup bool
	// reclaimed has the allocations that were made soon after the restore.
	reclaimed map[allocationKey]time.Time
}

// passRestore moves the ledger from the start of a restored cluster to the end of its predecessor.
func (l *ledger) passRestore(start time.Time, backup commandID) {
	reclaimed := make(map[allocationKey]time.Time, len(l.beginnings))
	for _, b := range l.beginnings {
		if p, ok := l.periods[b.allocationKey]; ok { // the restored cluster has counted the time from then on
			b.at = earlier(b.at, later(p.from, start))
		}
		reclaimed[b.allocationKey] = b.at
	}
	if n := len(l.restores); n > 0 { // only the last one is exempt from the limit, like beginnings
		l.entries += len(l.restores[n-1].reclaimed)
	}
	l.restores = append(l.restores, restore{gap: len(l.gaps), backup: backup, reclaimed: reclaimed})
	l.beginnings = nil
}

// passCommand notes the backups that end with a command.
func (l *ledger) passCommand(id commandID) {
	for i := range l.restores {
		if id.request != "" && l.restores[i].backup == id {
			l.restores[i].inBackup = true
		}
	}
}

// extendHoldings lets all holdings last until the last change of a restored cluster's predecessor. The restored
// cluster takes the whole time since its backup for an outage.
func (l *ledger) extendHoldings(until time.Time) {
	for _, c := range l.claims {
		for provider, h := range c.holdings {
			h.end = later(h.end, until)
			c.holdings[provider] = h
		}
	}
}

// knownUntil returns until when an allocation is known to have lasted whose end is missing because of a
// gap. It has outlasted each restore whose backup had it. A job whose claim was not in the backup has run
// until it made the claim again.
func (l *ledger) knownUntil(v *Value) time.Time {
	key := allocationKey{v.Consumer, v.Provider}
	gap := len(l.gaps) - 1 // the earliest in which it may have ended
	for _, r := range slices.Backward(l.restores) {
		if at, ok := r.reclaimed[key]; ok {
			delete(r.reclaimed, key)
			return at
		}
		survived := r.gap == gap && r.inBackup
		if !survived || gap == 0 {
			break
		}
		gap--
	}
	return l.gaps[gap].From
}
