package waiter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/internal/jobfield"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file continues the jobs of --requeue.
//
// The order of a job with parts left stays with the waiter while a part runs. The store decides whether another part follows,
// and then shows the job as waiting with the next number. The waiter only brings the order up to that number, so it can
// die at any step.

// partsInterval is how often the waiter reads the records of running parts. The cluster considers a waiter absent after
// five seconds.
const partsInterval = 2 * time.Second

// follow takes a job whose part has started out of the queue, and leaves it to watchParts.
func (s *server) follow(ctx context.Context, e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.partRuns = true
	if e.isQueued {
		s.count(e, -1)
		s.unpark(ctx)
	}
}

// watchParts follows the running parts until the context ends.
func (s *server) watchParts(ctx context.Context) {
	for sleep.For(ctx, partsInterval) {
		for _, entries := range s.runningParts() {
			s.ask(ctx, entries[0].id, func(c *client.Client, o *Order) error { return s.followParts(ctx, c, o, entries) })
		}
	}
}

// runningParts returns the jobs of each account whose parts run, oldest first.
func (s *server) runningParts() map[string][]*entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	accounts := map[string][]*entry{}
	for _, e := range s.jobs {
		if e.partRuns {
			accounts[e.account] = append(accounts[e.account], e)
		}
	}
	for _, entries := range accounts {
		slices.SortFunc(entries, bySubmission)
	}
	return accounts
}

// followParts acts on the records of one account's running parts. first is the order of the first entry. The next call repeats
// what has failed.
func (s *server) followParts(ctx context.Context, c *client.Client, first *Order, entries []*entry) error {
	selection := first.owner()
	for _, e := range entries {
		selection.Jobs = append(selection.Jobs, e.id)
	}
	list, listErr := c.Jobs(ctx, wire.JobQuery{JobSelection: selection})
	records := map[string]*wire.Job{}
	for i := range list.Jobs {
		records[list.Jobs[i].ID] = &list.Jobs[i]
	}
	errs := []error{listErr}
	for _, e := range entries {
		record := records[e.id]
		if record == nil {
			errs = append(errs, s.missRecord(ctx, e, first, listErr))
			continue
		}
		e.missingSince = time.Time{}
		switch {
		case record.Ended():
			errs = append(errs, s.endParts(ctx, e, nil))
		case record.Part > e.part:
			errs = append(errs, s.queueNextPart(ctx, e, record.Machine))
		case record.Part == e.part && record.PartGone:
			errs = append(errs, s.reportGone(ctx, c, record))
		}
	}
	return errors.Join(errs...)
}

// missRecord gives a job up once its record cannot be expected any more. listErr is nil if the cluster lacks the record,
// which a running part adds again after a restore.
func (s *server) missRecord(ctx context.Context, e *entry, first *Order, listErr error) error {
	if e.missingSince.IsZero() {
		e.missingSince = time.Now()
	}
	switch missing := time.Since(e.missingSince); {
	case listErr == nil && missing > dispatch.MissingFor:
		return s.endParts(ctx, e, errors.New("its record is gone"))
	case first.isOfExample() && missing > exampleTimeout:
		return s.endParts(ctx, e, errExampleStopped)
	case first.FixedToken && client.CodeOf(listErr) == wire.CodeUnauthenticated: // the token cannot be replaced
		return s.endParts(ctx, e, listErr)
	case listErr != nil && !first.isOfExample(): // an outage does not count
		e.missingSince = time.Time{}
	}
	return nil
}

// endParts retires the order of a job that gets no further part. cause is nil if its record has ended.
func (s *server) endParts(ctx context.Context, e *entry, cause error) error {
	o, err := s.dir.load(e.id)
	if err != nil {
		return err
	}
	if cause != nil {
		o.log("job %s is not continued: %s", e.id, lifecycle.ErrorText(cause))
		o.Hindrance = givenUp(cause)
	}
	s.dir.retire(*o)
	s.leave(ctx, e, false)
	return nil
}

// queueNextPart replaces the order of a part that has ended with the order of the next part, which waits as a new job does.
// machine is where the ended part ran.
func (s *server) queueNextPart(ctx context.Context, e *entry, machine string) error {
	o, err := s.dir.load(e.id)
	if err != nil {
		return err
	}
	if int64(o.Job.Part) == e.part { // otherwise an earlier attempt has replaced the file, but could not sync it
		o.Description = o.NextPart()
	}
	o.PartMachine = machine
	o.Submitted, o.Queued = time.Now(), time.Time{}
	o.Offer, o.OfferedSize = nil, 0
	o.Started, o.Hindrance = false, ""
	if err := s.save(ctx, o); err != nil {
		return err
	}
	o.log("job %s waits for part %d of at most %d", e.id, o.Job.Part, o.Requeue+1)
	s.add(ctx, []*entry{entryOf(o)}, "")
	return nil
}

// preferPartMachine directs a part's first request to the machine of the previous part, whose disk may have the checkpoint
// or cached data. The preference ends as soon as the part would have to wait.
func (j *waitingJob) preferPartMachine() {
	if j.Job.Part > 1 && j.Wait != 0 { // a job that does not wait has only one request
		j.fleet.Prefer(j.PartMachine)
	}
}

// reportGone reports the end of a part that cannot do so itself.
func (s *server) reportGone(ctx context.Context, c *client.Client, record *wire.Job) error {
	o, err := s.dir.load(record.ID)
	if err != nil {
		return err
	}
	end := wire.EndJob{Job: o.Record(), Consumer: record.Consumer, Machine: record.Machine, State: wire.JobTimeout}
	order.SetField(&end.Job, jobfield.Interrupted, "1")
	if _, err := c.Txn(ctx, wire.Txn{Ops: []wire.Op{{EndJob: &end}}}); err != nil {
		return err
	}
	o.log("%s is gone without an exit code, as after a power cut of %s", o.Job.Label(), record.Machine)
	return nil
}
