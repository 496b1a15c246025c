package labsim

import (
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/fsm"
)

// This file checks that an upgrade does not change whose a claim is. Before level 9, the claims of
// administrators get no user. A job gets its user with its first renewal after the upgrade.

var earlyJobEvent = event{"an administrator's job meets an upgrade", 1, 1, changeEarlyAdministrator}

// levelNineSeed selects the histories that start at format level 9; see seedCycle. Half of the histories with lastReleaseSeed
// start at the level of the last release, which keeps no records of jobs.
const levelNineSeed, lastReleaseSeed = 1, 6

// addUpgradeSteps sets the level at which the nodes start.
func (p *plan) addUpgradeSteps() {
	const stream = 1 << 21
	switch {
	case p.upgrades:
		p.firstLevel = previousLevel
		p.steps = append(p.steps, step{event: &earlyJobEvent, stream: stream})
	case p.seed%seedCycle == levelNineSeed:
		p.firstLevel = fsm.LevelLab
		p.steps = append(p.steps, step{event: &upgradeEvent, stream: stream, needed: true})
	case p.seed%(2*seedCycle) == lastReleaseSeed:
		p.firstLevel = fsm.LevelJobs
		p.steps = append(p.steps, step{at: 5 * time.Second, event: &upgradeEvent, stream: stream, needed: true})
	}
}

// changeEarlyAdministrator starts a job of an administrator, and changes their account after the upgrade.
func changeEarlyAdministrator(a *action) {
	p := pickIf(a.Rand, a.people, func(p *person) bool { return p.account().role == roleAdmin })
	if p == nil {
		return
	}
	j := a.newJob()
	j.user, j.machine = p, a.machines[0]
	j.gpus, j.cpus = 0, 1
	j.length = 90 * time.Second
	a.run(j)
	a.awaitUpgrade()
	a.aWhile()
	if !p.busy {
		a.changeAccountOf(p, pick(a.Rand, []func(*action, *person){newToken, newRoles, removeUser, removeUserAndClaims}))
	}
}

// compareOwners checks that each job's and each timed claim's consumer is its person's.
func (l *lab) compareOwners() {
	for _, c := range l.observer.consumers {
		r := l.holderOf(c)
		early := c.User == "unknown" && l.plan.upgrades && r.user.accounts[0].role == roleAdmin
		if c.User != r.user.name && !early {
			l.fail(accurate, "a claim of %s belongs to %q", r.user.name, c.User)
		}
		if early && r.job != nil && r.job.renewedAfterUpgrade() && l.journal.claims[c.UUID].user == "" {
			l.fail(accurate, "the claim of %s has no user, although it was renewed after the upgrade", r)
		}
	}
}

// renewedAfterUpgrade reports whether a healthy cluster at the present level has certainly handled a renewal.
func (j *labJob) renewedAfterUpgrade() bool {
	l := j.lab
	if l.upgradedAt.IsZero() || j.restored() || !j.running() {
		return false
	}
	before := j.confirmed.Add(-atOnce)
	caughtUp := !l.faults.since(j.confirmed.Add(-lease)) // a node that is behind leaves it to a later renewal
	return before.After(l.upgradedAt) && caughtUp && time.Since(j.confirmed) > atOnce
}

// isAmong reports whether one of the request's claims is among the consumers.
func (r *request) isAmong(consumers []string) bool {
	return slices.ContainsFunc(r.grants, func(c *storedClaim) bool { return slices.Contains(consumers, c.id) })
}

// hasNoUser reports whether a timed claim was made without a user, so that it is for administrators only.
func (c *timedClaim) hasNoUser() bool { return len(c.grants) > 0 && c.grants[0].user == "" }

// mayLackRightTo reports whether the claim is for administrators only, and the person was not always one.
func (p *person) mayLackRightTo(c *timedClaim) bool {
	demoted := slices.ContainsFunc(p.accounts, func(a account) bool { return a.role != roleAdmin })
	return c.hasNoUser() && (demoted || p.changing.active > 0)
}

// mayLoseClaimAtRemoval reports whether err says that a waiting claim was served just before its user was removed with
// --release. If the grant and the removal are in one log entry, the journal never sees the claim.
func (j *labJob) mayLoseClaimAtRemoval(err *lifecycle.Error) bool {
	return err != nil && err.Code == process.CodeLost && j.canceled && j.released
}
