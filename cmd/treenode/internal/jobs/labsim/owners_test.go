package labsim

import (
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
)

// This file checks whose a claim is, also while nodes restart and accounts change.

var administratorEvent = event{"an administrator's account changes during their job", 1, 1, changeBusyAdministrator}

// These select more histories with a rolling restart; see seedCycle. Half of those with laterUpgradeSeed have one.
const secondUpgradeSeed, laterUpgradeSeed = 1, 6

// addUpgradeSteps adds the steps that addScenes leaves out.
func (p *plan) addUpgradeSteps() {
	const stream = 1 << 21
	switch {
	case p.seed%seedCycle == upgradeSeed:
		p.steps = append(p.steps, step{event: &administratorEvent, stream: stream})
	case p.seed%seedCycle == secondUpgradeSeed:
		p.steps = append(p.steps, step{event: &upgradeEvent, stream: stream, needed: true})
	case p.seed%(2*seedCycle) == laterUpgradeSeed:
		p.steps = append(p.steps, step{at: 5 * time.Second, event: &upgradeEvent, stream: stream, needed: true})
	}
}

// changeBusyAdministrator starts a job of an administrator, and then changes their account.
func changeBusyAdministrator(a *action) {
	p := pickIf(a.Rand, a.people, func(p *person) bool { return p.account().role == roleAdmin })
	if p == nil {
		return
	}
	j := a.newJob()
	j.user, j.machine = p, a.machines[0]
	j.gpus, j.cpus = 0, 1
	j.length = 90 * time.Second
	a.run(j)
	a.aWhile()
	if !p.busy {
		a.changeAccountOf(p, pick(a.Rand, []func(*action, *person){newToken, newRoles, removeUser, removeUserAndClaims}))
	}
}

// compareOwners checks that each job's and each timed claim's consumer is its person's.
func (l *lab) compareOwners() {
	for _, c := range l.observer.consumers {
		if r := l.holderOf(c); c.User != r.user.name {
			l.fail(accurate, "a claim of %s belongs to %q", r.user.name, c.User)
		}
	}
}

// isAmong reports whether one of the request's claims is among the consumers.
func (r *request) isAmong(consumers []string) bool {
	return slices.ContainsFunc(r.grants, func(c *storedClaim) bool { return slices.Contains(consumers, c.id) })
}

// mayLoseClaimAtRemoval reports whether err says that a waiting claim was served just before its user was removed with
// --release. If the grant and the removal are in one log entry, the journal never sees the claim.
func (j *labJob) mayLoseClaimAtRemoval(err *lifecycle.Error) bool {
	return err != nil && err.Code == process.CodeLost && j.canceled && j.released
}
