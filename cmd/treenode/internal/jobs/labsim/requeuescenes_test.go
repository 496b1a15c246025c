package labsim

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/internal/jobid"
)

// This file has the histories in which one training with --requeue meets one long absence.

// absenceSeeds is set in the seeds of these histories, together with requeueSeeds.
const absenceSeeds = 1 << 57

var absenceScenes = []event{
	{"waiter is dead for a whole part", 1, 1, deadWaiterDuringPart},
	{"long outage before a restore", 1, 1, longOutageBeforeRestore},
	{"part is drained while its machine is cut off", 1, 1, drainWhileCutOff},
}

func TestRequeueAfterAbsence(t *testing.T) {
	if underRace {
		t.Skip("the outage takes too long")
	}
	playSeeds(t, requeueSeeds|absenceSeeds, len(absenceScenes), []string{countAfterLimit, countAfterDrain})
}

// newTraining returns a training that succeeds in its second part, and whose waiter does not die at random.
func (a *action) newTraining() *training {
	user := cmp.Or(pickFirst(a.people, (*person).maySubmit), a.admin)
	ts := &trainings{home: a.homeOf(user, a.machines[0]), faultsDisabled: true}
	ts.home.workload = ts
	return &training{trainings: ts, id: jobid.New(), maxParts: 3, finalPart: 2}
}

func (t *training) await(what string, condition func() bool) {
	for began := time.Now(); !condition() && t.lab.sleep(time.Second); {
		if time.Since(began) > maxPartGap {
			t.lab.fail(served, "%s has not %s within %v", t, what, maxPartGap)
		}
	}
}

func (t *training) awaitSecondPart() {
	t.await("finished its second part", func() bool { return t.latest != nil && t.latest.number == 2 && t.isOver() })
}

// deadWaiterDuringPart kills the waiter before it learns that the first part has started. It returns after that part's end.
func deadWaiterDuringPart(a *action) {
	defer a.cancel()
	t := a.newTraining()
	t.staysAway = func() bool { return t.latest.runs() || time.Since(t.latest.ended) < 2*lease }
	t.onFirstStart = t.killWaiter
	t.submit(a, 20*time.Second)
	t.awaitSecondPart()
}

// longOutageBeforeRestore restores a backup that lacks the running training. The outage must not count as time without a record.
func longOutageBeforeRestore(a *action) {
	defer a.cancel()
	var backup bytes.Buffer
	ledger := slices.Clone(a.ledger)
	must(a.command(a.admin, func(ctx context.Context, c *client.Client) error { return c.Backup(ctx, &backup) }))
	t := a.newTraining()
	t.below = a.machines[1].name
	t.submit(a, 0)
	t.await("started", func() bool { return t.latest.runs() })
	a.sleep(lease)
	const outage = dispatch.MissingFor + 5*time.Minute
	a.spawn(func() { a.cutMachine(a.machines[1], outage+time.Minute) }) // the waiter misses the record before the part can add it again
	a.restore(backup.Bytes(), a.epoch, outage, func() { a.ledger = ledger })
	a.sleep(3 * time.Minute)
	t.drain(a, a.IntN(2) == 0)
	t.awaitSecondPart()
}

// drainWhileCutOff releases the claim of a part that runs on, because it cannot learn of that. The next part must wait for
// its end, although the waiter's machine is free.
func drainWhileCutOff(a *action) {
	defer a.cancel()
	free, cutOff := a.machines[0], a.machines[1]
	must(a.command(a.admin, func(ctx context.Context, c *client.Client) error {
		_, err := c.Cordon(ctx, free.name, "repair")
		return err
	}))
	t := a.newTraining()
	t.submit(a, 0)
	t.await("started", func() bool { return t.latest.runs() })
	must(a.command(a.admin, func(ctx context.Context, c *client.Client) error {
		_, err := c.Uncordon(ctx, free.name)
		return err
	}))
	a.spawn(func() { a.cutMachine(cutOff, maxPartGap/2) })
	a.sleep(time.Second)
	t.drain(a, true)
	t.awaitSecondPart()
}
