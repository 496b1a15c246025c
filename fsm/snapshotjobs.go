package fsm

import (
	"encoding/binary"

	"github.com/treenode/treenode/fsm/tree"
)

// This file has the records of the versions snapshotJobs and snapshotGaps.

// hasJobs reports whether the view has any content of version snapshotJobs.
func (v *View) hasJobs() bool {
	t := v.Tree
	if v.ticketKey != (TicketKey{}) || t.NumExpiredClaims()+t.NumUnclaimedHosts()+t.NumGPUTimes() > 0 || t.Meta().ResumableFrom != 0 {
		return true
	}
	for range t.HoldTermsRecords() {
		return true
	}
	return false
}

// jobs writes the tree's records of version snapshotJobs, in the order of their kinds.
func (w *recordWriter) jobs(t *tree.State) {
	putAll(w, recordExpiredClaim, t.ExpiredClaims(), (*codec).expiredClaim)
	putAll(w, recordUnclaimed, t.UnclaimedRecords(), (*codec).unclaimedRecord)
	putAll(w, recordHoldTerms, t.HoldTermsRecords(), (*codec).holdTerms)
	putAll(w, recordGPUTime, t.GPUTimeRecords(), (*codec).gpuTime)
}

// addJobs adds one record of version snapshotJobs to the builder.
func (r *recordReader) addJobs(b *tree.Builder) error {
	switch r.kind {
	case recordExpiredClaim:
		var e tree.ExpiredClaim
		if err := decode(r, r.kind, &e, (*codec).expiredClaim); err != nil {
			return err
		}
		b.AddExpiredClaim(e)
		return r.checkOrder(e.Consumer[:])
	case recordHoldTerms:
		var t tree.SetHoldTerms
		if err := decode(r, r.kind, &t, (*codec).holdTerms); err != nil {
			return err
		}
		b.AddHoldTerms(t)
		return r.checkOrder(t.Consumer[:])
	case recordGPUTime:
		var t tree.GPUTimeRecord
		if err := decode(r, r.kind, &t, (*codec).gpuTime); err != nil {
			return err
		}
		b.AddGPUTime(t)
		return r.checkOrder(append([]byte{0}, t.User...)) // a key is never empty
	}
	var u tree.UnclaimedRecord
	if err := decode(r, recordUnclaimed, &u, (*codec).unclaimedRecord); err != nil {
		return err
	}
	b.AddUnclaimed(u)
	return r.checkOrder(binary.BigEndian.AppendUint32(nil, u.Host))
}

// headerWithJobs is the header of version snapshotJobs.
func (c *codec) headerWithJobs(h *snapshotHeader) {
	c.headerWithNames(h)
	c.uint64(&h.meta.ResumableFrom)
	c.fixed(h.ticketKey.Secret[:])
	c.time(&h.ticketKey.UnsignedUntil)
}

func (c *codec) expiredClaim(r *tree.ExpiredClaim) {
	c.claim(&r.ConsumerClaim)
	c.string(&r.Name)
	c.details(&r.Details)
	c.time(&r.Hold.Until)
	c.uint32(&r.Hold.Lease)
	c.uint64(&r.Hold.Fence)
	c.uint64(&r.Hold.Revision)
	c.uint32(&r.Hold.Grace)
	c.bool(&r.Hold.Backfill)
	c.time(&r.Started)
	c.time(&r.Expired)
	c.time(&r.Counted)
	c.uuid(&r.RunsOn)
	c.bool(&r.Absent)
}

func (c *codec) unclaimedRecord(r *tree.UnclaimedRecord) {
	c.uint32(&r.Host)
	list(c, &r.Uses, (*codec).unclaimedUse)
}

func (c *codec) unclaimedUse(u *tree.UnclaimedUse) {
	c.bool(&u.Job)
	c.uuid(&u.Consumer)
	c.uint32(&u.PID)
	c.string(&u.User)
	c.string(&u.Command)
	list(c, &u.Providers, (*codec).uuid)
	c.time(&u.Since)
}

func (c *codec) holdTerms(t *tree.SetHoldTerms) {
	c.uuid(&t.Consumer)
	c.uint32(&t.Grace)
	c.bool(&t.Backfill)
}

func (c *codec) gpuTime(r *tree.GPUTimeRecord) {
	c.string(&r.User)
	c.time(&r.At)
	c.int64(&r.Used)
	c.int64(&r.Held)
}

func (v *View) hasGaps() bool {
	for range v.Tree.GapRecords() {
		return true
	}
	return false
}

func (r *recordReader) addGap(b *tree.Builder) error {
	var g tree.GapRecord
	if err := decode(r, recordGap, &g, (*codec).gap); err != nil {
		return err
	}
	b.AddGap(g)
	return nil
}

func (c *codec) gap(g *tree.GapRecord) {
	c.time(&g.From)
	c.time(&g.Until)
	c.bool(&g.Restart)
	list(c, &g.GPUTimes, (*codec).gpuTime)
	list(c, &g.Returned, (*codec).uuid)
}

func (w *recordWriter) holders(t *tree.State) {
	putAll(w, recordHolder, t.HolderRecords(), (*codec).holder)
}

func (r *recordReader) addHolder(b *tree.Builder) error {
	var h tree.HolderRecord
	if err := decode(r, recordHolder, &h, (*codec).holder); err != nil {
		return err
	}
	b.AddHolder(h)
	return r.checkOrder(h.Consumer[:])
}

func (c *codec) holder(r *tree.HolderRecord) {
	c.uuid(&r.Consumer)
	c.uint64(&r.Holder)
}
