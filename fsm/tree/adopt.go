package tree

// AdoptClaims gives claims without a user to the user who made them. Before RulesExpiredClaims, the state did not
// record which operator made a claim. The claims keep their details, holds and fences, and no limit applies.
// An ExpiredClaim is adopted too. Other consumers are skipped.
type AdoptClaims struct {
	User      string
	Consumers []UUID
}

// Kind implements Op.
func (AdoptClaims) Kind() string { return "adopt" }

func (AdoptClaims) action() string { return writeConsumers }

func (o AdoptClaims) targets(visit visitor) {
	visit.user(o.User)
	for _, c := range o.Consumers {
		visit.consumer(c)
	}
}

func (o AdoptClaims) summary() string {
	return formatCount(len(o.Consumers), "consumers") + " for " + o.User
}

func (o AdoptClaims) apply(d *draft) error {
	if err := checkIdentifier("user", "a user's name", o.User); err != nil {
		return err
	}
	for _, uuid := range o.Consumers {
		if err := d.adopt(uuid, o.User); err != nil {
			return err
		}
	}
	return nil
}

func (d *draft) adopt(uuid UUID, user string) error {
	if r, expired := d.expired.get(uuid); expired && r.User == "" {
		next := *r
		next.User = user
		return d.putExpired(&next)
	}
	old, exists := d.consumer(uuid)
	if !exists || old.owner.user != "" || d.isLeftover(old) {
		return nil
	}
	wanted := *old.owner
	wanted.user = user
	next := *old
	next.owner = d.plan.internOwner(d, wanted, old)
	next.generation++
	next.updated = d.at
	if err := d.updateOwners(uuid, old, &next); err != nil {
		return err
	}
	return d.putConsumer("put consumer", uuid, old, &next)
}
