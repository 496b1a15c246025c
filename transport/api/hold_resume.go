package api

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// resumeHold makes a claim again from the record of its expired lease.
func (c *call) resumeHold() (response, error) {
	u, err := c.consumerUUID()
	if err != nil {
		return response{}, err
	}
	if err := c.requireJobRecords(); err != nil {
		return response{}, err
	}
	holder, err := c.holderParam()
	if err != nil {
		return response{}, err
	}
	var conditions []tree.Precondition
	if holder != 0 {
		conditions = []tree.Precondition{{Kind: tree.ConsumerHolder, Consumer: u, Value: holder}}
	}
	resp, err := c.mutateTreeOp(tree.Resume{Consumer: u}, conditions...)
	e, ok := errors.AsType[*wire.Error](err)
	if !ok {
		return resp, err
	}
	consumerForbidden := e.Code == wire.CodeForbidden && e.Consumer != ""
	if e.Code == wire.CodeConsumerNotFound || consumerForbidden {
		// The response does not tell whether the claim is another's.
		err = reject(wire.CodeConsumerNotFound, "consumer", "consumer %s has no expired lease that you can resume; if the claim has ended, make a new one", u)
	}
	return resp, err
}

// requireJobRecords rejects a request that needs format level 9 while old members are present. The code is
// the one with which those members respond, so that a client falls back at once, whichever it reaches.
func (c *call) requireJobRecords() error {
	upgraded, err := c.usesRules(tree.RulesFifth)
	if err == nil && !upgraded {
		return reject(wire.CodeNotFound, "", "this route is available once all members of the cluster use format level %d", fsm.LevelLab)
	}
	return err
}

// proposeOrResume calls propose, except that it resumes a claim if txn is how older clients make an
// expired one again: as a new claim of the same consumer, with the same lease and end.
func (c *call) proposeOrResume(txn tree.Txn, dryRun bool, propose func() (fsm.Result, error)) (fsm.Result, error) {
	claim, hold, ok := leasedClaimIn(txn)
	if !ok || dryRun {
		return propose()
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return fsm.Result{}, err
	}
	resume := tree.Txn{Ops: []tree.Op{tree.Resume{Consumer: claim.Consumer}}}
	encoded, err := fsm.Command{RequestID: c.requestID, Txn: resume}.Encode()
	retry := err == nil && view.For(c.out.identity.User).Executed(c.requestID, encoded)
	r, expired := view.Tree.ExpiredClaim(claim.Consumer)
	now := c.s.node.Now()
	if resumes := expired && sameClaim(c.caller(), r, claim) && sameHold(r.Hold, hold, now) && view.Tree.Resumable(r, now); !resumes && !retry {
		return propose()
	}
	result, err := c.propose(resume)
	if err == nil && result.Refused != nil && result.Refused.Code == tree.CodeRequestIDReused {
		return propose() // the first attempt reached a node that did not have the record yet
	}
	return result, err
}

// leasedClaimIn returns the claim and the hold of a transaction that only claims for one consumer, with a lease.
func leasedClaimIn(txn tree.Txn) (_ tree.ConsumerClaim, _ tree.SetHold, ok bool) {
	if len(txn.Ops) < 2 || len(txn.Ops) > 3 {
		return tree.ConsumerClaim{}, tree.SetHold{}, false
	}
	claim, _ := txn.Ops[0].(tree.Claim)
	hold, _ := txn.Ops[1].(tree.SetHold)
	ok = len(claim.Consumers) == 1 && hold.Lease != 0 && hold.Consumer == claim.Consumers[0].Consumer
	if len(txn.Ops) == 3 {
		name, _ := txn.Ops[2].(tree.SetName)
		ok = ok && name.Of == tree.OfConsumer && name.UUID == hold.Consumer
	}
	if !ok || slices.ContainsFunc(txn.Preconditions, func(p tree.Precondition) bool { return p.Kind != tree.ConsumerAbsent }) {
		return tree.ConsumerClaim{}, tree.SetHold{}, false
	}
	return claim.Consumers[0], hold, true
}

// sameClaim reports whether a claim has the owner and the allocations of a record.
func sameClaim(caller *tree.Caller, r *tree.ExpiredClaim, claim tree.ConsumerClaim) bool {
	missing := func(a tree.AllocationOf) bool {
		return !slices.ContainsFunc(claim.Allocations, func(b tree.AllocationOf) bool {
			return a.Provider.UUID == b.Provider.UUID && a.Class == b.Class && a.Amount == b.Amount
		})
	}
	if caller.Owns(r.Project, r.User) {
		claim.Project, claim.User = cmp.Or(claim.Project, r.Project), cmp.Or(claim.User, r.User)
	}
	return r.Project == claim.Project && r.User == claim.User && len(r.Allocations) == len(claim.Allocations) && !slices.ContainsFunc(r.Allocations, missing)
}

// sameEndWithin is how far the end that a client has counted down may be from the stored one.
const sameEndWithin = time.Minute

// sameHold reports whether a request asks for the lease of a hold, and for what is left of its time.
func sameHold(old tree.Hold, asked tree.SetHold, now tree.Time) bool {
	left := time.Duration(max(0, old.Until-now)) * time.Microsecond
	return asked.Lease == old.Lease && (asked.For == 0) == (old.Until == 0) && (time.Duration(asked.For)*time.Microsecond-left).Abs() <= sameEndWithin
}

// addResumable tells the holders of claims that are gone whether they can resume.
func (c *call) addResumable(resp *wire.RenewedHolds, s *tree.State, leases []cluster.Lease) {
	resp.ResumableFrom = s.ResumableFrom()
	for _, l := range leases {
		r, ok := s.ExpiredClaim(l.Consumer)
		switch {
		case !ok, l.Holder != 0 && l.Holder != s.HolderOf(l.Consumer):
		case !s.Resumable(r, c.s.node.Now()) || !s.MayResume(c.caller(), r):
			resp.ResumableFrom = max(resp.ResumableFrom, r.Hold.Fence+1) // it was not released
		default:
			resp.Resumable = append(resp.Resumable, l.Consumer.String())
			resp.Revisions[l.Consumer.String()] = r.Hold.Revision
		}
	}
}
