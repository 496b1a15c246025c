package tree

import "encoding/binary"

// Claimant says who has made a claim, and when.
type Claimant struct {
	Consumer UUID
	User     string
	Started  Time
}

// Claimants returns a Claimant for each claim, and then for each expired one, whose UUID begins with a job's ID.
func (s *State) Claimants(id JobID) []Claimant {
	var first UUID
	binary.BigEndian.PutUint32(first[:], uint32(id))
	var all []Claimant
	add := func(c Claimant) bool {
		if JobOf(c.Consumer) != id {
			return false
		}
		all = append(all, c)
		return true
	}
	s.consumers.Ascend(first, func(uuid UUID, _ *consumer) bool {
		c, _ := s.FindConsumer(uuid)
		return add(Claimant{uuid, c.User(), c.CreatedAt()})
	})
	s.expired.ascend(first, func(uuid UUID, r *ExpiredClaim) bool { return add(Claimant{uuid, r.User, r.Started}) })
	return all
}
