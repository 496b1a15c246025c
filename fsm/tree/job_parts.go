package tree

import (
	"slices"
	"strconv"
)

// This file continues a job in further parts. All parts share one record, which returns to JobWaiting in the
// transaction that ends an interrupted part. So the record ends only with the last part, and whatever waits for a job or
// cancels it needs to know nothing of parts. StartJob and EndJob name their part, so each part starts at most once.
//
// The store begins the next part only when it is told that the previous one has stopped.

// The fields of a job that has parts. They need RulesJobFields.
const (
	// FieldMaxParts is the largest number of parts, and FieldPart is the number of the current part, from 1.
	FieldMaxParts JobField = 30
	FieldPart     JobField = 31
	// FieldInterrupted, in an EndJob, says that the part has not ended by itself. It is not stored.
	FieldInterrupted JobField = 32
	// fieldStopsAfter is set while InterruptJobs has stopped the part. It is the number of seconds from the job's start by
	// which the part is over even if it cannot reach the cluster, or 0 if it has no time limit.
	fieldStopsAfter JobField = 33
)

// number returns a field as a number, or 0 if the field is missing or is not a number.
func (f JobFields) number(field JobField) int64 {
	text := f.Get(field)
	if text == "" { // the usual case, for which ParseInt would allocate an error
		return 0
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0
	}
	return max(0, n)
}

// Parts returns FieldPart and FieldMaxParts. They are 0 for a job without parts.
func (j *JobSpec) Parts() (part, maxParts int64) {
	return j.Fields.number(FieldPart), j.Fields.number(FieldMaxParts)
}

// HasPartsLeft reports whether the job would be continued after an interruption.
func (j *Job) HasPartsLeft() bool {
	part, maxParts := j.Parts()
	return !j.State.Ended() && 0 < part && part < maxParts
}

// Interrupted reports whether InterruptJobs has told the running part to stop. Its claim may be gone already.
func (j *Job) Interrupted() bool { return j.State == JobRunning && j.Fields.Get(fieldStopsAfter) != "" }

// PartStopsBy returns when the running part of a job is over even if it cannot reach the cluster, or 0 if that is unknown.
func (s *State) PartStopsBy(j *Job) Time { return s.partStopsBy(j) }

func (t *tables) partStopsBy(j *Job) Time {
	hold, _ := t.holds.get(j.Consumer)
	if r, expired := t.expired.get(j.Consumer); expired {
		hold = r.Hold
	}
	// A part may have been unable to report that its time counts from its start. Adding the lease allows for that.
	if hold.Until != 0 {
		return hold.Until + (Time(hold.Grace)+Time(hold.Lease))*second
	}
	if seconds := j.Fields.number(fieldStopsAfter); seconds > 0 {
		return j.Started + Time(seconds)*second
	}
	return 0
}

// waitingForPart returns the record as it is before a part starts. It keeps the machine, which may have the log.
func (d *draft) waitingForPart(j *Job, part int64) *Job {
	next := &Job{JobSpec: j.JobSpec, Machine: j.Machine, Submitted: j.Submitted, Ended: d.at, RetriedAs: j.RetriedAs}
	next.After = "" // the predecessors have succeeded
	next.Fields = j.Fields.With(FieldPart, strconv.FormatInt(part, 10))
	for _, ofOnePart := range []JobField{FieldGPUs, FieldInterrupted, fieldStopsAfter} {
		next.Fields = next.Fields.With(ofOnePart, "")
	}
	return next
}

// beginNextPart stores the record of a job whose running part has stopped.
func (d *draft) beginNextPart(j *Job) error {
	return d.putJob(d.waitingForPart(j, j.Fields.number(FieldPart)+1))
}

// isBeyond reports whether an operation is from an earlier part than the record's present part.
func (j *Job) isBeyond(spec *JobSpec) bool {
	part := spec.Fields.number(FieldPart)
	return part > 0 && part < j.Fields.number(FieldPart)
}

// isCanceled reports whether the running job has been told to stop for good.
func (d *draft) isCanceled(j *Job) bool {
	_, marked := d.cancellations.get(j.Consumer)
	return marked && !j.Interrupted()
}

// catchUp returns the record to which an operation applies. After a restore, the stored record may be from an earlier part.
func (d *draft) catchUp(j *Job, spec *JobSpec) *Job {
	part := spec.Fields.number(FieldPart)
	if j.HasPartsLeft() && part > j.Fields.number(FieldPart) && !d.isCanceled(j) {
		return d.waitingForPart(j, part)
	}
	return j
}

// isStale reports whether an outcome is from an earlier part, and changes nothing. The exception is a part that has
// ended by itself while it was out of touch. Such an outcome ends the job, unless the next part has started.
func (o EndJob) isStale(j *Job) bool {
	byItself := !o.Consumer.IsZero() && o.State != JobCanceled && o.Job.Fields.Get(FieldInterrupted) == ""
	isPrevious := o.Job.Fields.number(FieldPart)+1 == j.Fields.number(FieldPart)
	return j.isBeyond(&o.Job) && !(byItself && isPrevious && j.State == JobWaiting)
}

// continues reports whether another part follows an outcome that the record accepts.
func (o EndJob) continues(d *draft, j *Job) bool {
	interrupted := o.Job.Fields.Get(FieldInterrupted) != "" || (o.State == JobCanceled && j.Interrupted())
	return interrupted && !o.Consumer.IsZero() && j.HasPartsLeft() && !d.isCanceled(j) && !d.isRemovedUser(j.User)
}

// isRemovedUser reports whether a user once existed in the cluster, and has been removed.
func (d *draft) isRemovedUser(name string) bool {
	_, err := d.requireUser(name)
	return err != nil && d.hasRevokedToken(name)
}

// InterruptJobs is like CancelJobs, but a running job that has parts left is continued once its present part has
// stopped. Until then its record stays running, even if the claim is released. Waiting jobs are skipped.
type InterruptJobs CancelJobs

// Kind implements Op.
func (InterruptJobs) Kind() string { return "interrupt_jobs" }

func (InterruptJobs) action() string { return writeConsumers }

func (o InterruptJobs) targets(visit visitor) { CancelJobs(o).targets(visit) }

func (o InterruptJobs) summary() string { return CancelJobs(o).summary() }

func (o InterruptJobs) apply(d *draft) error {
	cancel := CancelJobs{By: o.By, Claims: slices.Clip(o.Claims)}
	for _, id := range o.Jobs {
		j, ok := d.jobs.get(id)
		if ok && j.State == JobWaiting { // the job's part has just ended
			continue
		}
		if !ok || !j.HasPartsLeft() || d.isCanceled(j) {
			cancel.Jobs = append(cancel.Jobs, id)
			continue
		}
		var seconds Time
		if end := d.partStopsBy(j); end != 0 {
			seconds = max(1, (end-j.Started+second-1)/second)
		}
		next := *j
		next.Fields = j.Fields.With(fieldStopsAfter, strconv.FormatInt(int64(seconds), 10))
		if err := d.putJob(&next); err != nil {
			return err
		}
		cancel.Claims = append(cancel.Claims, CanceledClaim{Consumer: j.Consumer})
	}
	return cancel.apply(d)
}

// cancelInterrupted makes an interrupted part the last one of its job.
func (d *draft) cancelInterrupted(j *Job, by string) error {
	next := *j
	next.Fields = j.Fields.With(fieldStopsAfter, "")
	if !d.known(j.Consumer) {
		return d.endJob(&next, JobCanceled, canceledReason(by))
	}
	if err := d.putJob(&next); err != nil {
		return err
	}
	return d.cancelClaim(CanceledClaim{Consumer: j.Consumer}, by)
}
