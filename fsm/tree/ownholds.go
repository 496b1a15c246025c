package tree

// WriteHolds is the policy rule that allows changing only expiring claims of the caller's own project.
// A transaction that it authorizes gets the OwnHolds precondition.
const WriteHolds = "treenode:holds:write"

// WriteOwnClaims is the policy rule that allows changing only the caller's own expiring claims. A
// transaction that it authorizes gets the OwnClaims precondition.
const WriteOwnClaims = "treenode:holds:own"

// NotOwnClaim returns the rejection of a change to the claim of another user.
func NotOwnClaim(owner string) *Error {
	if owner == "" {
		owner = "unknown"
	}
	return reject(CodeForbidden, "the claim belongs to user %s, and you may change only your own; ask them or an administrator", owner)
}

// checkOwnHolds compares each consumer that the transaction wrote with its previous state, and rejects
// the result if the caller in the OwnHolds precondition may not cause it. The order and number of
// operations do not matter.
func (d *draft) checkOwnHolds(caller *Precondition) error {
	if caller.Project == "" || caller.User == "" {
		return reject(CodeForbidden, "a claim needs a user and a project, and the caller lacks one")
	}
	var written []UUID
	for _, t := range d.consumerLog {
		written = append(written, t.key)
	}
	for _, t := range d.holdLog {
		written = append(written, t.key)
	}
	for _, t := range d.detailsLog {
		written = append(written, t.key)
	}
	for _, t := range d.nameLog {
		if t.key.kind == OfConsumer {
			written = append(written, t.key.uuid)
		}
	}
	checked := make(map[UUID]bool, len(written))
	for _, uuid := range written {
		if checked[uuid] {
			continue
		}
		checked[uuid] = true
		if e := d.checkOwnHold(caller, uuid); e != nil {
			e.Consumer = uuid.String()
			return e
		}
	}
	return nil
}

func (d *draft) checkOwnHold(caller *Precondition, uuid UUID) *Error {
	before, existed := d.base.consumer(uuid)
	if existed && caller.Kind == OwnClaims && before.owner.user != caller.User {
		return NotOwnClaim(before.owner.user)
	}
	if _, ended := d.base.holds.get(uuid); existed && (!ended || before.owner.project != caller.Project) {
		return reject(CodeForbidden, "you may change only claims of your project that end by themselves")
	}
	after, exists := d.consumer(uuid)
	if !exists {
		return nil
	}
	if _, ends := d.holds.get(uuid); !ends {
		return reject(CodeForbidden, "you may not leave a claim without an end")
	}
	if after == before { // only the hold, name or details changed, which any project member may do
		return nil
	}
	if after.owner.project != caller.Project || after.owner.user != caller.User {
		return reject(CodeForbidden, "you may claim only as user %s of project %s", caller.User, caller.Project)
	}
	if existed && before.owner.user != caller.User { // taken over, so all of it is new to the caller
		before = nil
	}
	return d.checkGains(before, after)
}

// checkGains rejects new or larger allocations on or below a provider that an operator has cordoned.
// The consumer may keep or reduce what it had there; before is nil for a new consumer.
//
// Agents' cordons and missed heartbeats do not count: a job that is still running on the host must be
// able to claim its devices again after an outage.
func (d *draft) checkGains(before, after *consumer) *Error {
	if d.cordoned.len() == 0 {
		return nil
	}
	had := map[pair]int64{}
	if before != nil {
		for _, a := range before.allocations {
			had[pairOf(a.provider, a.class)] = a.amount
		}
	}
	for _, a := range after.allocations {
		if a.amount <= had[pairOf(a.provider, a.class)] {
			continue
		}
		for number := a.provider; number != 0; {
			p := d.record(number)
			if p.cordon != nil && !isAgentReason(p.cordon.Reason) {
				return reject(CodeForbidden, "provider %s is cordoned; only an operator may claim there", p.name).withProvider(p)
			}
			number = p.parent
		}
	}
	return nil
}
