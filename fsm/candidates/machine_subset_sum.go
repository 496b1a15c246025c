package candidates

import (
	"cmp"
	"slices"
)

// findExactSum returns the fewest offers that add up to exactly amount, for
// inventories with a minimum unit or step size. In the result, maxAmount is each
// offer's contribution. This needs a search, which work limits.
func findExactSum(offers []offer, amount int64, work *stepBudget) []offer {
	s := &sumSearch{work: work, amount: amount}
	offers = slices.Clone(offers)
	slices.SortStableFunc(offers, func(a, b offer) int {
		return cmp.Or(cmp.Compare(b.maxAmount, a.maxAmount), cmp.Compare(a.minAmount, b.minAmount), cmp.Compare(a.step, b.step))
	})
	s.offers = offers
	var sum int64
	for n := range offers {
		if sum += offers[n].maxAmount; sum >= amount && s.add(0, n+1) {
			return s.chosen
		}
		if work.exhausted {
			break
		}
	}
	return nil
}

// sumSearch is the state of findExactSum.
type sumSearch struct {
	work           *stepBudget
	amount         int64
	offers, chosen []offer
	minSum, maxSum int64 // over the chosen offers
}

// add chooses count more offers, starting at index from, and reports whether it
// found a solution.
func (s *sumSearch) add(from, count int) bool {
	if count == 0 {
		return s.maxSum >= s.amount && s.distribute(s.amount-s.minSum)
	}
	for i := from; i+count <= len(s.offers); i++ {
		o := s.offers[i]
		if i > from && o.supply == s.offers[i-1].supply {
			continue // equivalent to the previous offer
		}
		if s.maxSum+o.maxAmount*int64(count) < s.amount || !s.work.step() {
			return false // the remaining offers are smaller
		}
		if s.minSum+o.minAmount > s.amount {
			continue
		}
		s.chosen = append(s.chosen, o)
		s.minSum += o.minAmount
		s.maxSum += o.maxAmount
		if s.add(i+1, count-1) {
			return true
		}
		s.chosen = s.chosen[:len(s.chosen)-1]
		s.minSum -= o.minAmount
		s.maxSum -= o.maxAmount
	}
	return false
}

// stepGroup is the combined capacity, above their minimums, of the offers with one
// step size.
type stepGroup struct{ step, slack, taken int64 }

// distribute gives each chosen offer its minimum plus a part of rest, and reports
// whether that is possible.
func (s *sumSearch) distribute(rest int64) bool {
	var all []stepGroup
	for _, o := range s.chosen {
		i := slices.IndexFunc(all, func(x stepGroup) bool { return x.step == o.step })
		if i < 0 {
			i, all = len(all), append(all, stepGroup{step: o.step})
		}
		all[i].slack += o.maxAmount - o.minAmount
	}
	slices.SortFunc(all, func(a, b stepGroup) int { return cmp.Compare(b.step, a.step) })
	gcd := int64(0)
	for _, x := range all {
		for a := x.step; a != 0; {
			gcd, a = a, gcd%a
		}
	}
	if rest%gcd != 0 || !s.distributeBySteps(all, rest) {
		return false
	}
	for i := range s.chosen {
		o := &s.chosen[i]
		x := &all[slices.IndexFunc(all, func(x stepGroup) bool { return x.step == o.step })]
		part := min(x.taken, o.maxAmount-o.minAmount)
		o.maxAmount = o.minAmount + part
		x.taken -= part
	}
	return true
}

// distributeBySteps divides rest among the step groups, largest step first.
func (s *sumSearch) distributeBySteps(all []stepGroup, rest int64) bool {
	x, others := &all[0], int64(0)
	for _, o := range all[1:] {
		others += o.slack
	}
	for x.taken = min(x.slack, rest/x.step*x.step); x.taken >= 0 && rest-x.taken <= others && s.work.step(); x.taken -= x.step {
		if rest == x.taken {
			return true
		}
		if len(all) > 1 && s.distributeBySteps(all[1:], rest-x.taken) {
			return true
		}
	}
	return false
}
