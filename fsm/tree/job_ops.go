package tree

import (
	"cmp"
	"slices"
)

// SubmitJob adds the record of a waiting job. It is rejected with CodeConflict if the ID is taken.
type SubmitJob struct {
	Job JobSpec
	// RetryOf, if not 0, is the job that this one replaces. A job can be replaced once.
	RetryOf JobID
}

// Kind implements Op.
func (SubmitJob) Kind() string { return "submit_job" }

func (SubmitJob) action() string { return writeConsumers }

func (o SubmitJob) targets(visit visitor) {
	visit.job(o.Job.ID)
	if o.RetryOf != 0 {
		visit.job(o.RetryOf)
	}
}

func (o SubmitJob) summary() string { return o.Job.ID.String() }

func (o SubmitJob) apply(d *draft) error {
	if _, taken := d.jobs.get(o.Job.ID); taken {
		return reject(CodeConflict, "another job has the ID %s", o.Job.ID).withField("id")
	}
	j, e := d.newJob(o.Job, "")
	if e != nil {
		return e
	}
	ofPerson, _ := d.unfinishedJobs.get(j.personKey())
	ofProject, _ := d.unfinishedJobs.get(j.Project)
	switch {
	case ofPerson >= maxUnfinishedJobsOfPerson:
		return tooManyJobs("a user", maxUnfinishedJobsOfPerson)
	case ofProject >= maxUnfinishedJobsOfProject:
		return tooManyJobs("a project", maxUnfinishedJobsOfProject)
	case d.numUnfinishedJobs() >= maxUnfinishedJobs:
		return tooManyJobs("the cluster", maxUnfinishedJobs)
	}
	if err := o.markRetried(d); err != nil {
		return err
	}
	if o.RetryOf != 0 && d.rules >= RulesJobFields {
		j.Fields = j.Fields.With(FieldRetryOf, o.RetryOf.String())
	}
	return d.putJob(&j)
}

func tooManyJobs(who string, limit int) *Error {
	return reject(CodeTooManyJobs, "%s can have at most %d submitted jobs that wait or run; submit fewer, wait for some, or cancel them", who, limit)
}

// markRetried notes the new job in the record of the job that it replaces, unless that record has been dropped. The old
// job's state does not matter: a restored record may be from before the old job's end.
func (o SubmitJob) markRetried(d *draft) error {
	old, ok := d.jobs.get(o.RetryOf)
	switch {
	case !ok || o.RetryOf == 0:
		return nil
	case old.RetriedAs != 0:
		return invalid("retry_of", "job %s has been retried before, as %s", old.ID, old.RetriedAs)
	}
	next := *old
	next.RetriedAs = o.Job.ID
	return d.putJob(&next)
}

// restoreRetry must be called before a job's start or end is stored. If the job has no record, as after a restore, it
// marks the job that FieldRetryOf names as retried. The old job must have the same owner, and no other retry.
func (d *draft) restoreRetry(j *Job) error {
	id, isRetry := ParseJobID(j.Fields.Get(FieldRetryOf))
	if _, recorded := d.jobs.get(j.ID); recorded || !isRetry {
		return nil
	}
	old, ok := d.jobs.get(id)
	if !ok || old.RetriedAs != 0 || old.personKey() != j.personKey() {
		return nil
	}
	return SubmitJob{Job: j.JobSpec, RetryOf: id}.markRetried(d)
}

// newJob returns a waiting record with the owner that a new claim of the caller would get.
func (d *draft) newJob(spec JobSpec, fieldPrefix string) (Job, *Error) {
	if c := d.caller; c != nil {
		owner := ConsumerClaim{Project: spec.Project, User: spec.User}
		c.SetOwner(&owner)
		spec.Project, spec.User = owner.Project, owner.User
		if c.Confined() && (spec.Project != c.Project || spec.User != c.User) {
			return Job{}, c.forbidOtherOwner()
		}
	}
	return Job{JobSpec: spec, Submitted: d.at}, spec.check(fieldPrefix)
}

// jobOrNew returns a copy of a job's record, or a new one if there is none.
func (d *draft) jobOrNew(spec JobSpec) (Job, *Error) {
	if j, ok := d.jobs.get(spec.ID); ok {
		return *d.catchUp(j, &spec), nil
	}
	return d.newJob(spec, "job.")
}

// StartJob records that a waiting job starts with a leased claim, and gives the claim the job's name if no other claim
// has that name. The operation is rejected with CodeCanceled if the job has ended or has started with another claim, so a
// job starts once. It can be repeated. A missing record, as after a restore, is made from Job.
type StartJob struct {
	Job      JobSpec
	Consumer UUID
	Machine  string
}

// Kind implements Op.
func (StartJob) Kind() string { return "start_job" }

func (StartJob) action() string { return writeConsumers }

func (o StartJob) targets(visit visitor) {
	visit.job(o.Job.ID)
	visit.consumer(o.Consumer)
}

func (o StartJob) summary() string { return o.Job.ID.String() + " on " + o.Machine }

// checkStart validates where a job has started.
func checkStart(id JobID, consumer UUID, machine string) *Error {
	if consumer.IsZero() || JobOf(consumer) != id {
		return invalid("consumer", "the UUID of a job's claim must begin with the job's ID, %s", id)
	}
	return checkJobText("machine", machine, maxJobTextBytes)
}

func (o StartJob) apply(d *draft) error {
	if e := checkStart(o.Job.ID, o.Consumer, o.Machine); e != nil {
		return e
	}
	if hold, _ := d.holds.get(o.Consumer); hold.Lease == 0 {
		e := reject(CodeConsumerNotFound, "consumer %s has no claim with a lease", o.Consumer).withField("consumer")
		e.Consumer = o.Consumer.String()
		return e
	}
	j, e := d.jobOrNew(o.Job)
	switch {
	case e != nil:
		return e
	case j.State == JobRunning && j.Consumer == o.Consumer:
		return nil
	case j.State != JobWaiting, j.isBeyond(&o.Job):
		return reject(CodeCanceled, "job %s no longer waits: %s", j.ID, cmp.Or(j.Reason, "it has started before"))
	}
	j.State = JobRunning
	j.Consumer, j.Machine = o.Consumer, o.Machine
	j.Started = d.at
	if e := d.updateFields(&j, o.Job.Fields, o.Consumer); e != nil {
		return e
	}
	if err := d.restoreRetry(&j); err != nil {
		return err
	}
	if err := d.putJob(&j); err != nil {
		return err
	}
	if name := (SetName{Of: OfConsumer, UUID: o.Consumer, Name: j.Name}); d.checkNewName(name) == nil {
		return name.apply(d)
	}
	return nil
}

// EndJob records the outcome of a job. It needs no claim, and leaves any claim as it is. A job whose claim has been canceled ends
// as JobCanceled, and as JobTimeout after StopIdle. From RulesJobFields on, an outcome of JobDone is kept even then: a job reports
// JobDone only if its command succeeded before the job was told to stop. A missing record is made from Job.
//
// EndJob does nothing if the record does not accept the outcome (see Job.accepts), so it can be repeated.
type EndJob struct {
	Job JobSpec
	// Consumer and Machine are set if the job has started.
	Consumer UUID
	Machine  string
	// State is from JobDone to JobCanceled.
	State    JobState
	ExitCode uint8
	Reason   string
	// The job ended Ago microseconds before the transaction. Waited and Ran give the times that its record lacks.
	Waited, Ran, Ago int64
	GPUUse           GPUUse
}

// Kind implements Op.
func (EndJob) Kind() string { return "end_job" }

func (EndJob) action() string { return writeConsumers }

func (o EndJob) targets(visit visitor) { visit.job(o.Job.ID) }

func (o EndJob) summary() string { return o.Job.ID.String() }

func (o EndJob) check() *Error {
	switch {
	case o.State < JobDone || o.State > JobCanceled:
		return invalid("state", "a job ends as done, failed, timeout or canceled")
	case (o.State == JobFailed) != (o.ExitCode != 0):
		return invalid("exit_code", "a failed job needs an exit code other than 0, and no other job has one")
	case min(o.Waited, o.Ran, o.Ago) < 0 || max(o.Waited, o.Ran, o.Ago) > maxHold:
		return invalid("", "a job's times must be from 0 to 10 years")
	case o.Consumer.IsZero() && o.State != JobFailed && o.State != JobCanceled:
		return invalid("consumer", "a job that has not started can only fail or be canceled")
	case !o.Consumer.IsZero():
		if e := checkStart(o.Job.ID, o.Consumer, o.Machine); e != nil {
			return e
		}
	}
	return checkJobText("reason", o.Reason, maxJobTextBytes)
}

// accepts reports whether the record takes the outcome of a job that has run with the given claim, or with none.
// An end is final, with two exceptions: a lost job reports its outcome, or a restore has hidden that the job had started.
func (j *Job) accepts(consumer UUID) bool {
	if j.Consumer.IsZero() {
		return j.State == JobWaiting || !consumer.IsZero()
	}
	return consumer == j.Consumer && (j.State == JobRunning || j.State == JobLost)
}

func (o EndJob) apply(d *draft) error {
	if e := o.check(); e != nil {
		return e
	}
	j, e := d.jobOrNew(o.Job)
	if e != nil {
		return e
	}
	if err := d.noteStop(j.ID); err != nil || !j.accepts(o.Consumer) || o.isStale(&j) {
		return err
	}
	if o.continues(d, &j) {
		return d.beginNextPart(&j)
	}
	j.Ended = max(d.at-Time(o.Ago), j.Started, 1)
	started := max(j.Ended-Time(o.Ran), 1)
	if j.Consumer != o.Consumer {
		j.Consumer, j.Machine = o.Consumer, o.Machine
		j.Started = started
	}
	if _, known := d.jobs.get(j.ID); !known {
		j.Submitted = max(started-Time(o.Waited), 1)
	}
	j.State = o.State
	j.ExitCode, j.Reason = o.ExitCode, o.Reason
	j.GPUUse = o.GPUUse
	if c, canceled := d.cancellations.get(o.Consumer); canceled && (o.State != JobDone || d.rules < RulesJobFields) {
		j.State = c.state()
		j.ExitCode, j.Reason = 0, c.reason()
	}
	if e := d.updateFields(&j, o.Job.Fields, o.Consumer); e != nil {
		return e
	}
	if err := d.restoreRetry(&j); err != nil {
		return err
	}
	return d.putEndedJob(j)
}

// CancelJobs ends jobs. A waiting job is canceled at once. A running job's claim is marked, so that the job
// stops and releases the claim. If its lease has expired, or expires later, the claim is released instead. Jobs and
// claims that have ended are skipped.
type CancelJobs struct {
	// By names the person who cancels. It is for display.
	By   string
	Jobs []JobID
	// Claims are the claims of running jobs that have no record.
	Claims []CanceledClaim
}

// CanceledClaim is a leased claim that CancelJobs cancels. From RulesJobFields on it can also be a timed claim. A timed
// claim is marked so that the jobs on it stop, and remains until it is released or ends.
type CanceledClaim struct {
	Consumer UUID
	// Release is set if the job would not notice the mark.
	Release bool
}

// Kind implements Op.
func (CancelJobs) Kind() string { return "cancel_jobs" }

func (CancelJobs) action() string { return writeConsumers }

func (o CancelJobs) targets(visit visitor) {
	for _, id := range o.Jobs {
		visit.job(id)
	}
	for _, c := range o.Claims {
		visit.consumer(c.Consumer)
	}
}

func (o CancelJobs) summary() string { return formatCount(len(o.Jobs)+len(o.Claims), "jobs") }

func (o CancelJobs) apply(d *draft) error {
	if o.By == "" || checkJobText("by", o.By, MaxDetailBytes) != nil {
		return invalid("by", "a name of at most %d bytes is needed", MaxDetailBytes)
	}
	claims := slices.Clip(o.Claims)
	for _, id := range o.Jobs {
		switch j, ok := d.jobs.get(id); {
		case !ok || j.State.Ended():
		case j.Interrupted():
			if err := d.cancelInterrupted(j, o.By); err != nil {
				return err
			}
		case j.State == JobRunning:
			claims = append(claims, CanceledClaim{Consumer: j.Consumer})
		default:
			if err := d.endJob(j, JobCanceled, canceledReason(o.By)); err != nil {
				return err
			}
		}
	}
	for _, c := range claims {
		if err := d.cancelClaim(c, o.By); err != nil {
			return err
		}
	}
	return nil
}

func (d *draft) cancelClaim(c CanceledClaim, by string) error {
	if !d.known(c.Consumer) {
		return nil
	}
	if _, canceled := d.cancellations.get(c.Consumer); !canceled {
		if err := d.putCancellation(CancellationRecord{Consumer: c.Consumer, By: by}); err != nil {
			return err
		}
	}
	hold, ends := d.holds.get(c.Consumer)
	hearsOfMark := hold.Lease != 0 || (ends && d.rules >= RulesJobFields)
	if hearsOfMark && !c.Release {
		return nil
	}
	return Release{Consumers: []UUID{c.Consumer}}.apply(d)
}

// endJobOf must be called when a consumer has lost both its claim and its ExpiredClaim. It ends the job that runs
// with that claim. If lostAt is not 0, the job was lost at that time.
func (d *draft) endJobOf(consumer UUID, lostAt Time) error {
	if err := d.dropOuter(consumer); err != nil {
		return err
	}
	c, canceled := d.cancellations.get(consumer)
	if canceled {
		if err := d.step("drop cancellation"); err != nil {
			return err
		}
		d.cancellations.delete(consumer)
	}
	j, ok := d.jobs.get(JobOf(consumer))
	switch {
	case !ok || j.State != JobRunning || j.Consumer != consumer:
		return nil
	case j.Interrupted() && lostAt != 0:
		return d.beginNextPart(j)
	case j.Interrupted(): // the part may still run
		return nil
	case canceled:
		return d.endJob(j, c.state(), c.reason())
	case lostAt != 0:
		lost := *j
		lost.State = JobLost
		lost.Ended = max(lostAt, j.Started)
		return d.putEndedJob(lost)
	}
	return d.endJob(j, JobCanceled, releasedReason(d.callerName()))
}

func (d *draft) callerName() string {
	if d.caller == nil || d.caller.User == "" {
		return "somebody"
	}
	return d.caller.User
}

// waitingJobsOf returns the records of a user's jobs that wait, or are about to wait again.
func (t *jobTables) waitingJobsOf(user string) (ids []JobID) {
	for j := range t.allJobs() {
		if (j.State == JobWaiting || j.Interrupted()) && j.User == user {
			ids = append(ids, j.ID)
		}
	}
	return ids
}

// checkJobRights rejects an operation on a record that a confined caller may not change. A caller who may end a job's
// claim may change its record, but a caller with WriteOwnJobs may only end a job that has started.
func (t *tables) checkJobRights(c *Caller, op Op) *Error {
	var ids []JobID
	switch op := op.(type) {
	case SubmitJob:
		if op.RetryOf != 0 {
			ids = []JobID{op.RetryOf}
		}
	case StartJob:
		ids = []JobID{op.Job.ID}
	case CancelJobs:
		ids = op.Jobs
	case InterruptJobs:
		ids = op.Jobs
	case DismissJobs:
		ids = op.ids()
	case EndJob:
		j, ok := t.jobs.get(op.Job.ID)
		if c.Action == WriteOwnJobs && (!ok || j.Consumer.IsZero() || !j.accepts(op.Consumer)) {
			return reject(CodeForbidden, "you may only report the end of a job that you have started")
		}
		ids = []JobID{op.Job.ID}
	}
	for _, id := range ids {
		if j, ok := t.jobs.get(id); ok && !t.reachesJob(c, j) {
			return reject(CodeForbidden, "job %s is not yours", id)
		}
	}
	return nil
}

// ReachesJob reports whether the caller's rights extend to a job, so that they may cancel it. An operator's job can
// start with a record that another user has added under its ID, so the rights must extend to that job's claim too.
func (s *State) ReachesJob(c *Caller, j *Job) bool {
	project, user := j.Project, j.User
	if claim, exists := s.FindConsumer(j.Consumer); exists {
		project, user = claim.Project(), claim.User()
	} else if r, expired := s.ExpiredClaim(j.Consumer); expired {
		project, user = r.Project, r.User
	}
	return s.reachesJob(c, j) && (user == j.User || s.reaches(c, project, user, j.Started))
}

func (t *tables) reachesJob(c *Caller, j *Job) bool {
	return t.reaches(c, j.Project, j.User, cmp.Or(j.Started, j.Submitted))
}

func (visit visitor) job(id JobID) { visit(Target{JobTarget, ByName(id.String())}) }
