package tree

import (
	"fmt"
	"slices"
	"testing"
)

// A correction of the time must neither end a claim early, nor give a revoked token the claims that came after it.
func TestShiftMovesOnlyWrongTimes(t *testing.T) {
	const untouched, grown, extended, fresh, expiredEarly, expiredLate = 110, 111, 112, 113, 114, 115
	const wrong, day = now + 1000*second, 24 * 3600 * second
	claim := func(n int) []Op { return []Op{claimAs("lab", "eva", n, 1), holdOp(n, 24*3600, 30)} }
	eva := addUser("eva", "user", 1)
	right := mustApply(t, sample(t).WithRules(RulesNewest), slices.Concat(claim(untouched), claim(grown), claim(extended), claim(expiredEarly),
		[]Op{eva, SetUserToken{"eva", "default", TokenHash{2}}})...)
	s := applyAt(t, right, wrong, slices.Concat(claim(fresh), claim(expiredLate), []Op{claimAs("", "", grown, 2), RemoveUser{Name: "eva"}})...)
	s = applyAt(t, s, wrong, holdOp(extended, 24*3600, 30), EndHolds{[]EndedHold{{testUUID(expiredEarly), right.Revision()}, {testUUID(expiredLate), s.Revision()}}})
	for _, by := range []Time{-500 * second, 500 * second} {
		b := s.Batch()
		if _, err := b.ShiftTimes(wrong+by, Shift{By: by, Since: wrong, Revision: right.Revision()}); err != nil {
			t.Fatal(err)
		}
		next, corrected := b.State(), wrong+by
		for n, want := range map[int][]Time{
			untouched: {now, now + day}, grown: {now, now + day + max(by, 0)}, extended: {now, corrected + day}, fresh: {corrected, corrected + day},
			expiredEarly: {now, now + day, corrected, corrected}, expiredLate: {corrected, corrected + day, corrected, corrected},
		} {
			var got []Time
			if r, expired := next.ExpiredClaim(testUUID(n)); expired {
				got = []Time{r.Started, r.Hold.Until, r.Expired, r.Counted}
			} else if c, exists := next.FindConsumer(testUUID(n)); exists {
				got = []Time{c.CreatedAt(), holdOf(t, next, n).Until}
			}
			equal(t, fmt.Sprintf("the times of claim %d after a shift by %d", n, by), got, want)
		}
		for hash, want := range map[TokenHash]Time{eva.Hash: now, {2}: corrected} {
			r, _ := next.FindRevokedToken(hash)
			equal(t, fmt.Sprintf("the time of revocation %d after a shift by %d", hash[0], by), r.At, want)
		}
	}
}

func TestShiftOfATime(t *testing.T) {
	for from, want := range map[Time]Time{0: 0, 9: 9, 10: 1, 20: 1, 25: 5} {
		equal(t, fmt.Sprint("the time ", from), Shift{By: -20, Since: 10}.Apply(from), want)
	}
	equal(t, "no time, if all times are wrong", Shift{By: 5}.Apply(0), 0)
}
