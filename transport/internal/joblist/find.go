package joblist

import (
	"cmp"
	"slices"
	"strings"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/jobrule"
	"github.com/treenode/treenode/internal/treetime"
	"github.com/treenode/treenode/transport/internal/status"
	"github.com/treenode/treenode/transport/wire"
)

// Source is what the cluster knows of jobs.
type Source struct {
	State *tree.State
	Now   tree.Time
	// Queue must have been read before State, so that a job that starts meanwhile is in one of them.
	Queue []cluster.QueueItem
	// Incomplete is set while the clients of the queue return to a new leader.
	Incomplete bool
	// MachineOf returns the machine of a provider, and false if it is on none.
	MachineOf func(tree.Provider) (tree.Provider, bool)
}

// Entry is a job.
type Entry struct {
	// Job is the job's record, or a substitute if the job has no record. It must not be modified.
	*tree.Job
	// State overrides the state in the record.
	State    tree.JobState
	Recorded bool
	// Queued is set while the job is in the queue.
	Queued *cluster.QueueItem
	// Expired is set if the job's lease has run out. Reported is set if an agent sees the job nevertheless.
	Expired  *tree.ExpiredClaim
	Reported bool
	// OutOfTouch and PartGone are as in wire.Job.
	OutOfTouch, PartGone bool
	// A waiting job that is not in the queue is Starting if it has a claim. Otherwise it may have a Deferral, or be Parked if
	// its waiter has other jobs in the queue.
	Starting, Parked bool
	Deferral         jobrule.Deferral
	// silentPeers describes the jobs that count against this job's MaxRunning, although they are out of touch.
	silentPeers []string
}

// Person returns the job's user or, if it has none, its login name.
func (e *Entry) Person() string { return cmp.Or(e.User, e.Login) }

// Filter selects jobs.
type Filter struct {
	// Refs are IDs and names, and Owner selects among all jobs that no ID names; see wire.JobSelection.
	Refs  []string
	Owner cluster.Owner
	// An empty States selects all states. Since leaves out the jobs that ended earlier.
	States []tree.JobState
	Since  tree.Time
	// Visible reports whether the caller may see a job.
	Visible func(*Entry) bool
}

// NeedsQueue reports whether the filter may select a waiting job.
func (f *Filter) NeedsQueue(s *tree.State) bool {
	if len(f.States) > 0 && !slices.Contains(f.States, tree.JobWaiting) {
		return false
	}
	return len(f.Refs) == 0 || slices.ContainsFunc(f.Refs, func(ref string) bool {
		id, isID := tree.ParseJobID(ref)
		j, recorded := s.Job(id)
		return !isID || !recorded || j.State == tree.JobWaiting
	})
}

// Find returns the selected jobs in the order of their submission, and the references that select no job.
func (src *Source) Find(f *Filter) (found []Entry, unknown []string) {
	ids, names := map[tree.JobID]bool{}, map[string]bool{} // true once the ID or name has selected a job
	for _, ref := range f.Refs {
		names[ref] = false
		if id, ok := tree.ParseJobID(ref); ok {
			ids[id] = false
		}
	}
	present, activity := src.presentWaiters(), new(activity)
	src.each(func(e *Entry) {
		_, byID := ids[e.ID]
		_, byName := names[e.Name]
		byOwner := (byName || len(f.Refs) == 0) && f.Owner.Matches(e.User, e.Login)
		if !(byID || byOwner) || !f.Visible(e) {
			return
		}
		if byID {
			ids[e.ID] = true
		}
		if byName && byOwner {
			names[e.Name] = true
		}
		inState := len(f.States) == 0 || slices.Contains(f.States, e.State)
		if inState && !e.endedBefore(f.Since) {
			if e.State == tree.JobWaiting && e.Queued == nil {
				src.setUnqueued(e, present, activity)
			}
			found = append(found, *e)
		}
	})
	for _, ref := range f.Refs {
		id, isID := tree.ParseJobID(ref)
		if !names[ref] && !(isID && ids[id]) {
			unknown = append(unknown, ref)
		}
	}
	slices.SortFunc(found, func(a, b Entry) int {
		if a.Submitted != b.Submitted {
			return cmp.Compare(a.Submitted, b.Submitted)
		}
		return cmp.Compare(a.ID, b.ID)
	})
	return found, unknown
}

// ended returns the end time of an ended job. For a lost job, that is when its lease ran out.
func (e *Entry) ended() tree.Time {
	if e.Expired != nil {
		return e.Expired.Expired
	}
	return e.Ended
}

func (e *Entry) endedBefore(t tree.Time) bool { return e.State.Ended() && e.ended() < t }

// absentAfter is how old a waiting job must be to count as out of touch if the queue lacks it: 5 seconds.
const absentAfter tree.Time = 5_000_000

// waiter identifies the process that waits for a person's submitted jobs on one machine.
type waiter struct{ person, host string }

func waiterOf(j *tree.Job) waiter { return waiter{cmp.Or(j.User, j.Login), j.Host} }

// presentWaiters returns the waiters that have a job in the queue.
func (src *Source) presentWaiters() map[waiter]bool {
	present := map[waiter]bool{}
	for i := range src.Queue {
		if j := src.recordOf(&src.Queue[i]); j != nil {
			present[waiterOf(j)] = true
		}
	}
	return present
}

// recordOf returns the record of a submitted job in the queue, or nil.
func (src *Source) recordOf(item *cluster.QueueItem) *tree.Job {
	id, isJob := tree.ParseJobID(item.ID)
	if j, ok := src.State.Job(id); isJob && ok && j.User == item.User {
		return j
	}
	return nil
}

// setUnqueued finds out why a waiting job is not in the queue.
func (src *Source) setUnqueued(e *Entry, present map[waiter]bool, a *activity) {
	if hasClaim(src.State, e.ID) {
		e.Starting = true
		return
	}
	e.Deferral = a.factsOf(src, e).Deferral()
	switch {
	case e.Deferral != jobrule.NotDeferred:
		e.silentPeers = a.silent[label{e.Person(), e.Name}]
	case present[waiterOf(e.Job)]:
		e.Parked = true
	default:
		e.OutOfTouch = !src.Incomplete && src.Now-max(e.Submitted, e.Ended) > absentAfter
	}
}

// CountUnqueued returns the number of an owner's waiting records that are neither in Queue nor starting.
func (src *Source) CountUnqueued(owner cluster.Owner) (n int64) {
	if _, unfinished := src.State.NumJobs(); unfinished == 0 || src.Incomplete {
		return 0
	}
	queued := map[*tree.Job]bool{}
	for i := range src.Queue {
		queued[src.recordOf(&src.Queue[i])] = true
	}
	for j := range src.State.Jobs() {
		if j.State == tree.JobWaiting && owner.Matches(j.User, j.Login) && !queued[j] && !hasClaim(src.State, j.ID) {
			n++
		}
	}
	return n
}

// each visits every job. The entry is valid only during the call.
func (src *Source) each(visit func(*Entry)) {
	queued := make(map[*tree.Job]*cluster.QueueItem, len(src.Queue))
	for i := range src.Queue {
		if j := src.recordOf(&src.Queue[i]); j != nil {
			queued[j] = &src.Queue[i]
		}
	}
	alive := src.mayBeAlive()
	e := new(Entry)
	for j := range src.State.Jobs() {
		*e = Entry{Job: j, State: j.State, Recorded: true}
		if j.State == tree.JobWaiting {
			e.Queued = queued[j]
		}
		if j.State == tree.JobRunning {
			src.setRunning(e, alive)
		}
		visit(e)
	}
	src.eachUnrecorded(alive, visit)
}

// setRunning finds out what has become of a job whose record says that it runs.
func (src *Source) setRunning(e *Entry, alive map[tree.UUID]bool) {
	r, _ := src.State.ExpiredClaim(e.Consumer)
	e.setExpired(r, alive)
	if e.HasPartsLeft() {
		src.setPart(e)
	}
}

// mayBeAlive returns the expired claims whose jobs may still run: "treenode drain" would wait for the job, or the host's
// agent has yet to report. The value in the map is true if an agent confirms that the job runs.
func (src *Source) mayBeAlive() map[tree.UUID]bool {
	if src.State.NumExpiredClaims() == 0 {
		return nil
	}
	alive := map[tree.UUID]bool{}
	for r := range src.State.ExpiredClaims() {
		if src.State.MayRun(&r) { // after an election, it takes longer to find out that the job's host is silent
			alive[r.Consumer] = false
		}
	}
	for _, u := range status.ListUnclaimed(src.State, src.Now, status.Filter{}) {
		if consumer, ok := tree.ParseUUID(u.Holder.Consumer); ok {
			alive[consumer] = !u.Unconfirmed
		}
	}
	return alive
}

// setExpired completes a running job with the record of its expired lease, which may be nil.
func (e *Entry) setExpired(r *tree.ExpiredClaim, alive map[tree.UUID]bool) {
	if r == nil {
		return
	}
	reported, mayRun := alive[r.Consumer]
	e.Expired, e.Reported = r, reported
	e.OutOfTouch = mayRun && !reported
	if !mayRun {
		e.State = tree.JobLost
	}
}

// eachUnrecorded visits the jobs that have no record. A job whose response was lost has a second claim for a while, so
// each job is visited only the first time that it is found.
func (src *Source) eachUnrecorded(alive map[tree.UUID]bool, visit func(*Entry)) {
	type identity struct {
		id   tree.JobID
		user string
	}
	seen := map[identity]bool{}
	once := func(e Entry) {
		j, recorded := src.State.Job(e.ID)
		if key := (identity{e.ID, e.User}); !seen[key] && !(recorded && j.User == e.User) {
			seen[key] = true
			visit(&e)
		}
	}
	for _, c := range src.jobClaims() {
		once(Entry{Job: src.ofClaim(c), State: tree.JobRunning})
	}
	for i := range src.Queue {
		item := &src.Queue[i]
		if id, ok := tree.ParseJobID(item.ID); ok {
			once(Entry{Job: ofQueued(id, item), Queued: item})
		}
	}
	for _, wantAlive := range [...]bool{true, false} {
		for r := range src.State.ExpiredClaims() {
			_, isAlive := alive[r.Consumer]
			kind := kindOfLeased(r.Consumer, r.Details)
			// A missing outcome makes a job lost only if jobs of its kind report their outcomes.
			if isAlive != wantAlive || kind == jobid.NotJob || !(isAlive || kind == jobid.Foreground) {
				continue
			}
			e := Entry{Job: src.ofExpired(&r), State: tree.JobRunning}
			e.setExpired(&r, alive)
			once(e)
		}
	}
}

func kindOfLeased(consumer tree.UUID, details tree.Details) jobid.Kind {
	return jobid.Claim{Consumer: consumer, Leased: true, PID: int64(details.PID)}.Kind()
}

// jobClaims returns the leased claims of jobs, the newest first.
func (src *Source) jobClaims() (all []tree.Consumer) {
	for consumer, hold := range src.State.Holds(tree.UUID{}) {
		if hold.Lease == 0 {
			continue
		}
		c, _ := src.State.FindConsumer(consumer)
		if details, _ := c.Details(); kindOfLeased(consumer, details) != jobid.NotJob {
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b tree.Consumer) int { return cmp.Compare(b.CreatedAt(), a.CreatedAt()) })
	return all
}

func (src *Source) ofClaim(c tree.Consumer) *tree.Job {
	r := &tree.ExpiredClaim{ConsumerClaim: tree.ConsumerClaim{Consumer: c.UUID(), Project: c.Project(), User: c.User()}, Name: c.Name(), Started: c.CreatedAt()}
	r.Details, _ = c.Details()
	for _, a := range c.Allocations() {
		r.Allocations = append(r.Allocations, tree.AllocationOf{Provider: tree.ByUUID(a.Provider.UUID()), Class: a.Class, Amount: a.Amount})
	}
	return src.ofExpired(r)
}

func (src *Source) ofExpired(r *tree.ExpiredClaim) *tree.Job {
	d := r.Details
	j := &tree.Job{
		JobSpec:  tree.JobSpec{ID: tree.JobOf(r.Consumer), Project: r.Project, User: r.User, Login: d.Login, Host: d.Host, Command: d.Command},
		Consumer: r.Consumer, Machine: d.Host, Submitted: r.Started, Started: r.Started,
	}
	j.Name = jobid.JobName(r.Name, j.ID.String())
	amounts := map[string]int64{}
	for _, a := range r.Allocations {
		amounts[a.Class] += a.Amount
		if p, exists := src.State.Find(a.Provider); exists {
			if machine, ok := src.MachineOf(p); ok {
				j.Machine = machine.Name()
			}
		}
	}
	j.Wants = jobid.Wants(amounts, "")
	return j
}

// QueuedWithoutRecord returns a substitute for the record of each job in the queue that has none.
func QueuedWithoutRecord(s *tree.State, queue []cluster.QueueItem) (jobs []*tree.Job) {
	for i := range queue {
		id, isJob := tree.ParseJobID(queue[i].ID)
		if _, recorded := s.Job(id); isJob && !recorded {
			jobs = append(jobs, ofQueued(id, &queue[i]))
		}
	}
	return jobs
}

func ofQueued(id tree.JobID, item *cluster.QueueItem) *tree.Job {
	amounts := map[string]int64{}
	for _, a := range item.Amounts {
		amounts[a.Class] += a.Amount
	}
	return &tree.Job{Submitted: item.Since, JobSpec: tree.JobSpec{
		ID: id, Project: item.Project, User: item.User, Name: item.Name, Login: item.Login, Command: item.Command, Wants: jobid.Wants(amounts, item.Model),
	}}
}

// ParseState returns the state with a name, in either letter case.
func ParseState(name string) (tree.JobState, bool) {
	for state := range tree.JobState(tree.NumJobStates) {
		if strings.EqualFold(name, state.String()) {
			return state, true
		}
	}
	return 0, false
}

// maxUngrouped is how many jobs of one name Group leaves as they are.
const maxUngrouped = 5

// Group replaces a person's jobs of one name by their counts, if more than maxUngrouped of them are recent. A job is
// recent unless it ended before since. Older jobs are included in the counts, but are never listed singly. The groups are
// in the order of their newest jobs.
func Group(all []Entry, since tree.Time) (single []Entry, groups []wire.JobGroup) {
	type key struct{ person, name string }
	type counts struct {
		recent, last int
		byState      [tree.NumJobStates]int64
		outOfTouch   int64
		aboveLimit   int64
		retried      int64
		dismissed    map[string]int64
		waitingOn    map[string]int64
		figures      groupFigures
	}
	byName := map[key]*counts{}
	for i := range all {
		e := &all[i]
		k := key{e.Person(), e.Name}
		c := byName[k]
		if c == nil {
			c = new(counts)
			byName[k] = c
		}
		c.last = i
		c.figures.add(e)
		c.byState[e.State]++
		if !e.endedBefore(since) {
			c.recent++
		}
		if e.OutOfTouch {
			c.outOfTouch++
		}
		if e.Queued != nil && e.Queued.AboveLimit {
			c.aboveLimit++
		}
		if e.RetriedAs != 0 {
			c.retried++
		}
		if e.Dismissed {
			if c.dismissed == nil {
				c.dismissed = map[string]int64{}
			}
			c.dismissed[e.State.String()]++
		}
		if e.State == tree.JobWaiting && e.Host != "" {
			if c.waitingOn == nil {
				c.waitingOn = map[string]int64{}
			}
			c.waitingOn[e.Host]++
		}
	}
	for i := range all {
		e := &all[i]
		switch c := byName[key{e.Person(), e.Name}]; {
		case e.Name == "" || c.recent <= maxUngrouped:
			if !e.endedBefore(since) {
				single = append(single, *e)
			}
		case c.last == i:
			g := wire.JobGroup{
				Name: e.Name, User: e.Person(), States: map[string]int64{}, SubmittedAt: treetime.UTC(e.Submitted),
				OutOfTouch: c.outOfTouch, AboveLimit: c.aboveLimit, Retried: c.retried, Dismissed: c.dismissed, WaitingOn: c.waitingOn,
			}
			for state := range tree.JobState(tree.NumJobStates) {
				if n := c.byState[state]; n > 0 {
					g.States[state.String()] = n
				}
			}
			c.figures.show(&g)
			groups = append(groups, g)
		}
	}
	return single, groups
}
