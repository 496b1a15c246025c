package fsm

import (
	"bytes"
	"cmp"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/fsm/tree/persistent"
)

// Limits of a request table. They determine which IDs are rejected as expired, so they are part of the
// replicated behavior and must be equal on all nodes.
const (
	maxStoredResults     = 1 << 18
	maxStoredResultBytes = 64 << 20
	// RequestWindow is how long a result is retained for retries.
	RequestWindow tree.Time = 3600 * 1e6
	// maxClockSkew is how far ahead of log time an ID may be in checkWindow.
	maxClockSkew tree.Time = 300 * 1e6
	// maxCallerClockSkew is how far ahead of log time a version 7 ID may be from tree.RulesTombstones on.
	// Its result is retained for that much longer.
	maxCallerClockSkew tree.Time = 7 * 24 * 3600 * 1e6
	// resultOverhead is the size of a stored result without its outcome, in bytes.
	resultOverhead = 96
)

// requestTable stores the results of executed request IDs of one UUID version.
//
// IDs start with a timestamp and are evicted in ID order, regardless of execution order. floor is the
// greatest evicted ID. An unknown ID at or below floor may have been executed, and is rejected as
// expired. An unknown ID above it has definitely not been executed. Eviction therefore never lets a
// command run twice.
type requestTable struct {
	byID   persistent.Ledger[tree.UUID, *storedResult]
	line   persistent.Lineage
	writer *persistent.Edit // for the entry being applied
	bytes  int
	floor  tree.UUID
}

func newRequestTable() requestTable {
	byID := persistent.NewLedger[tree.UUID, *storedResult](tree.SearchUUID, tree.SearchUUID)
	return requestTable{byID: byID, line: persistent.NewLineage(), writer: &persistent.Edit{}}
}

// edit returns a writable successor of r. r itself is unaffected by its writes.
func (r requestTable) edit() requestTable {
	r.writer = r.line.Next()
	return r
}

// timeOf is the time inside a UUID of version 7 or 8.
func timeOf(id tree.UUID) tree.Time {
	millis := int64(0)
	for _, b := range id[:6] {
		millis = millis<<8 | int64(b)
	}
	return tree.Time(millis * 1000)
}

// The UUID versions of request IDs, by the clock that their timestamp comes from.
const (
	versionCallerClock  = 7
	versionClusterClock = 8
)

// find returns the stored result of a repeated ID, or a rejection of the ID, or neither if the command
// should be executed. See the package documentation.
func (v *View) find(id tree.UUID, fp fingerprint) (*storedResult, bool, *tree.Error) {
	if v.Tree.Rules() < tree.RulesTombstones {
		return v.requests.find(id, fp, v.logTime)
	}
	table, check := &v.requests, (*requestTable).checkCallerID
	if id[6]>>4 == versionClusterClock {
		table, check = &v.clusterRequests, (*requestTable).checkWindow
	}
	a, known, rejected := table.get(id, fp)
	if !known && rejected == nil {
		rejected = check(table, id, v.logTime)
	}
	return a, known, rejected
}

// storeResult stores the result of an executed command, using w as a scratch buffer.
func (v *View) storeResult(w *codec, a storedResult, r *Result) {
	if v.Tree.Rules() < tree.RulesTombstones {
		a.outcome = encodeOutcome(w, &r.Effect, r.Refused)
		v.requests.add(a, v.logTime)
		return
	}
	a.setOutcome(w, r)
	if a.id[6]>>4 == versionClusterClock {
		v.clusterRequests.add(a, v.logTime)
		return
	}
	a.at = v.logTime
	v.requests.add(a, v.logTime)
}

// LastCommand returns the request ID and the index of the last command that was executed, or zeros. The index
// is that of the cluster which executed it, even after Raised. It reads all stored results.
func (v *View) LastCommand() (id tree.UUID, index uint64) {
	last := &storedResult{}
	visit := func(_ tree.UUID, r *storedResult) bool {
		if cmp.Or(cmp.Compare(r.index, last.index), cmp.Compare(r.revision, last.revision)) > 0 {
			last = r
		}
		return true
	}
	v.requests.byID.All(visit)
	v.clusterRequests.byID.All(visit)
	return last.id, last.index
}

// find implements View.find for tree.RulesFirst, which allows only version 7 IDs.
func (r *requestTable) find(id tree.UUID, fp fingerprint, now tree.Time) (*storedResult, bool, *tree.Error) {
	a, known, rejected := r.get(id, fp)
	switch {
	case known || rejected != nil:
	case id[6]>>4 != versionCallerClock:
		rejected = rejection(tree.CodeInvalid, "request id %s is not a UUID of version 7", id)
	default:
		rejected = r.checkWindow(id, now)
	}
	return a, known, rejected
}

// get returns the stored result of an ID, or a rejection if the fingerprint differs.
func (r *requestTable) get(id tree.UUID, fp fingerprint) (*storedResult, bool, *tree.Error) {
	a, known := r.byID.Get(id)
	if known && a.fingerprint != fp {
		return nil, false, errIDReused(id)
	}
	return a, known, nil
}

// checkWindow rejects an ID that may have been evicted or is too far from log time.
func (r *requestTable) checkWindow(id tree.UUID, now tree.Time) *tree.Error {
	switch created := timeOf(id); {
	case bytes.Compare(id[:], r.floor[:]) <= 0 || created < now-RequestWindow:
		return errIDExpired(id)
	case created > now+maxClockSkew:
		return rejection(tree.CodeRequestIDInFuture, "request id %s comes from a clock more than 5 minutes ahead", id)
	}
	return nil
}

// checkCallerID rejects a caller-clock ID that may have been evicted, or that would have to be retained
// for too long.
func (r *requestTable) checkCallerID(id tree.UUID, now tree.Time) *tree.Error {
	switch {
	case id[6]>>4 != versionCallerClock:
		return rejection(tree.CodeInvalid, "request id %s is not a UUID of version 7 or 8", id)
	case bytes.Compare(id[:], r.floor[:]) <= 0:
		return errIDExpired(id)
	case timeOf(id) > now+maxCallerClockSkew:
		return rejection(tree.CodeRequestIDInFuture, "request id %s comes from a clock more than a week ahead", id)
	}
	return nil
}

func errIDReused(id tree.UUID) *tree.Error {
	return rejection(tree.CodeRequestIDReused, "request id %s was used for another request", id)
}

func errIDExpired(id tree.UUID) *tree.Error {
	return rejection(tree.CodeRequestIDExpired,
		"request id %s is older than the answers that are remembered; whether it was executed is not known", id)
}

// add stores a result and evicts the smallest IDs while they are expired or the table is over its
// limits. A result with an execution time does not expire until RequestWindow after that time.
func (r *requestTable) add(a storedResult, now tree.Time) {
	r.byID.Add(r.writer, a.id, &a)
	r.bytes += a.size()
	for {
		oldest, ok := r.byID.Min()
		if !ok {
			return
		}
		withinLimits := r.byID.Len() <= maxStoredResults && r.bytes <= maxStoredResultBytes
		if withinLimits && max(timeOf(oldest.Key), oldest.Value.at) >= now-RequestWindow {
			return
		}
		r.byID.Delete(r.writer, oldest.Key)
		r.bytes -= oldest.Value.size()
		r.floor = oldest.Key
	}
}
