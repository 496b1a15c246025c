package api

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/internal/joblist"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// This file changes the records of jobs.

const (
	// cancelBatch is how many jobs one command cancels or dismisses.
	cancelBatch = 5000
	// maxAbsentIDs limits the unknown IDs that one request tries to cancel in the queue.
	maxAbsentIDs = 100
)

func (c *call) submitJob() (response, error) {
	var body wire.JobSpec
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	op, rejected := convertSubmitJob(body)
	if rejected != nil {
		return response{}, rejected
	}
	if err := c.requireRecords(wire.CodeNotFound); err != nil {
		return response{}, err
	}
	if body.Fields != nil {
		if err := c.requireFields(wire.CodeInvalid); err != nil {
			return response{}, err
		}
	}
	return c.mutateTreeOp(op)
}

func convertSubmitJob(j wire.JobSpec) (tree.Op, *wire.Error) {
	spec, err := convertJobSpec(j)
	retryOf, ok := tree.ParseJobID(j.RetryOf)
	if !ok && j.RetryOf != "" {
		return nil, reject(wire.CodeInvalid, "retry_of", "%q is not eight hexadecimal digits", excerpt(j.RetryOf))
	}
	return tree.SubmitJob{Job: spec, RetryOf: retryOf}, err
}

func convertJobSpec(j wire.JobSpec) (tree.JobSpec, *wire.Error) {
	id, ok := tree.ParseJobID(j.ID)
	if !ok {
		return tree.JobSpec{}, reject(wire.CodeInvalid, "id", "%q is not eight hexadecimal digits", excerpt(j.ID))
	}
	if j.MaxRunning < 0 || j.MaxRunning > math.MaxInt32 {
		return tree.JobSpec{}, reject(wire.CodeInvalid, "max_running", "the number must be from 0 to %d", math.MaxInt32)
	}
	fields, err := convertJobFields(j.Fields)
	return tree.JobSpec{
		ID: id, Project: j.Project, User: j.User, Name: j.Name, Login: j.Login, Host: j.Host, Command: j.Command, Wants: j.Wants, Log: j.Log,
		After: j.After, MaxRunning: uint32(j.MaxRunning), Fields: fields,
	}, err
}

func convertJobFields(given *wire.JobFields) (fields tree.JobFields, _ *wire.Error) {
	if given == nil {
		return "", nil
	}
	for _, key := range slices.Sorted(maps.Keys(*given)) {
		number, err := strconv.ParseUint(key, 10, 8)
		if err != nil || number <= uint64(tree.FieldRetryOf) || key[0] == '0' {
			return "", reject(wire.CodeInvalid, "fields", "%q is not a number from %d to 255", excerpt(key), tree.FieldRetryOf+1)
		}
		text := (*given)[key]
		if len(text) > wire.MaxJobTextBytes {
			return "", reject(wire.CodeInvalid, "fields."+key, "the text has %d bytes; the limit is %d", len(text), wire.MaxJobTextBytes)
		}
		fields = fields.With(tree.JobField(number), text)
	}
	return fields, nil
}

// convertStartedJob converts the Job field of a StartJob or EndJob. The store uses that field if the job has no record.
func convertStartedJob(j wire.JobSpec) (tree.JobSpec, *wire.Error) {
	spec, err := convertJobSpec(j)
	if retryOf, ok := tree.ParseJobID(j.RetryOf); ok {
		spec.Fields = spec.Fields.With(tree.FieldRetryOf, retryOf.String())
	}
	return spec, err
}

func convertStartJob(o wire.StartJob) (tree.Op, *wire.Error) {
	spec, err := convertStartedJob(o.Job)
	if err != nil {
		return nil, prefixField("job", err)
	}
	consumer, err := parseUUID("consumer", o.Consumer)
	return tree.StartJob{Job: spec, Consumer: consumer, Machine: o.Machine}, err
}

func convertEndJob(o wire.EndJob) (tree.Op, *wire.Error) {
	spec, err := convertStartedJob(o.Job)
	if err != nil {
		return nil, prefixField("job", err)
	}
	state, ok := joblist.ParseState(o.State)
	switch {
	case !ok:
		return nil, reject(wire.CodeInvalid, "state", "a job ends as done, failed, timeout or canceled, not as %q", excerpt(o.State))
	case o.ExitCode < 0 || o.ExitCode > math.MaxUint8:
		return nil, reject(wire.CodeInvalid, "exit_code", "an exit code is from 0 to 255")
	case min(o.WaitedMillis, o.RanMillis, o.AgoMillis) < 0 || max(o.WaitedMillis, o.RanMillis, o.AgoMillis) > wire.ForSecondsMax*1000:
		return nil, reject(wire.CodeInvalid, "", "a job's times must be from 0 to 10 years")
	}
	op := tree.EndJob{
		Job: spec, Machine: o.Machine, State: state, ExitCode: uint8(o.ExitCode), Reason: o.Reason,
		Waited: o.WaitedMillis * 1000, Ran: o.RanMillis * 1000, Ago: o.AgoMillis * 1000,
	}
	if use := o.GPUUse; use != nil {
		if use.MeanUtilization < 0 || use.MeanUtilization > 100 || use.PeakMemoryMiB < 0 || use.PeakMemoryMiB > wire.MaxSampleMiB {
			return nil, reject(wire.CodeInvalid, "gpu_use", "the utilization must be from 0 to 100, and the memory from 0 to %d MiB", wire.MaxSampleMiB)
		}
		op.GPUUse = tree.GPUUse{Measured: true, MeanPercent: uint8(use.MeanUtilization), PeakMiB: uint32(use.PeakMemoryMiB)}
	}
	op.Consumer, err = optionalUUID("consumer", o.Consumer)
	return op, err
}

// cancelJobs cancels the selected jobs that the caller may cancel. A repetition does no harm, so the request needs no request ID.
func (c *call) cancelJobs() (response, error) {
	var req wire.CancelRequest
	if err := c.decode(&req); err != nil {
		return response{}, err
	}
	selection, by := req.JobSelection, c.canceler(&req)
	resp := wire.CanceledJobs{Waiting: []string{}, Running: []string{}}
	timed, err := c.cancelTimedClaims(req.Claims, by)
	resp.Running = append(resp.Running, timed...)
	if err != nil || (len(req.Claims) > 0 && len(selection.Jobs) == 0) {
		return response{body: resp}, err
	}
	if len(selection.Jobs) == 0 && selection.User == "" && selection.Login == "" && !selection.Mine {
		return response{}, reject(wire.CodeInvalid, "jobs", "one of \"jobs\", \"mine\", \"user\" and \"login\" must say which jobs to cancel")
	}
	found, err := c.findJobs(selection, time.Time{})
	if err != nil {
		return response{}, err
	}
	resp.Unknown = found.unknown
	var allowed []joblist.Entry
	for _, e := range found.entries {
		switch {
		case e.State.Ended():
			resp.Ended++
		case !found.State.ReachesJob(c.caller(), e.Job):
			resp.Forbidden = append(resp.Forbidden, e.ID.String())
		case e.State == tree.JobWaiting:
			allowed = append(allowed, e)
			resp.Waiting = append(resp.Waiting, e.ID.String())
		default:
			allowed = append(allowed, e)
			resp.Running = append(resp.Running, e.ID.String())
		}
	}
	// Cancel the newest jobs first, so that no job starts on the resources that an older job frees.
	slices.Reverse(allowed)
	if req.Requeue {
		allowed, err = c.interruptParts(allowed, by)
		if err != nil {
			return response{}, err
		}
	}
	if err := c.proposeCancellations(allowed, by); err != nil {
		return response{}, err
	}
	if err := c.cancelQueued(allowed, by); err != nil {
		return response{}, err
	}
	if err := c.cancelNewlyQueued(allowed, by); err != nil {
		return response{}, err
	}
	if states := found.filter.States; len(states) == 0 || slices.Contains(states, tree.JobWaiting) {
		if err := c.cancelUnlisted(found.filter, by, &resp); err != nil {
			return response{}, err
		}
	}
	if found.Incomplete && len(resp.Unknown) > 0 {
		return response{}, reject(wire.CodeNotReady, "", "the leader has changed, and waiting jobs are still returning to its queue; try again")
	}
	return response{body: resp}, nil
}

// proposeCancellations cancels the records of jobs, and the claims of the jobs without a record.
func (c *call) proposeCancellations(entries []joblist.Entry, by string) error {
	for batch := range slices.Chunk(entries, cancelBatch) {
		op := tree.CancelJobs{By: by}
		for _, e := range batch {
			if e.Recorded {
				op.Jobs = append(op.Jobs, e.ID)
			} else if !e.Consumer.IsZero() {
				op.Claims = append(op.Claims, tree.CanceledClaim{Consumer: e.Consumer, Release: jobid.KindOf(e.Consumer) != jobid.Foreground})
			}
		}
		if len(op.Jobs)+len(op.Claims) == 0 {
			continue
		}
		if err := c.proposeRepeatable(op); err != nil {
			return err
		}
	}
	return nil
}

// proposeRepeatable applies an operation under a new request ID, so applying it twice must do no harm.
func (c *call) proposeRepeatable(op tree.Op) error {
	id, err := c.s.newRequestID()
	if err != nil {
		return err
	}
	result, err := c.s.node.Propose(c.originContext(), fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{op}}})
	if err != nil {
		return err
	}
	if result.Refused != nil {
		return fromTree(result.Refused)
	}
	return nil
}

// cancelQueued takes jobs out of the queue. If a job without a record has got its claim meanwhile, that claim is canceled.
func (c *call) cancelQueued(entries []joblist.Entry, by string) error {
	var served []string
	for _, e := range entries {
		if e.Queued == nil {
			continue
		}
		canceled, err := c.cancelInQueue(e.Queued.ID, e.Project, by)
		if err != nil {
			return err
		}
		if !canceled && !e.Recorded {
			served = append(served, e.Queued.ID)
		}
	}
	if len(served) == 0 {
		return nil
	}
	found, err := c.findJobs(wire.JobSelection{Jobs: served, States: []string{wire.JobRunning}}, time.Time{})
	if err != nil {
		return err
	}
	return c.proposeCancellations(slices.DeleteFunc(found.entries, func(e joblist.Entry) bool {
		return !slices.Contains(served, e.ID.String()) || !found.State.ReachesJob(c.caller(), e.Job)
	}), by)
}

// cancelNewlyQueued removes from the queue the jobs that have entered it since they were listed, as the jobs of a large
// sweep do. Their records must be canceled already, so that canceledJobError rejects later requests.
func (c *call) cancelNewlyQueued(entries []joblist.Entry, by string) error {
	unqueued := map[string]*tree.Job{}
	for _, e := range entries {
		if e.State == tree.JobWaiting && e.Queued == nil {
			unqueued[e.ID.String()] = e.Job
		}
	}
	if len(unqueued) == 0 {
		return nil
	}
	live, err := c.live(c.r.Context(), cluster.LiveRequest{QueueLimit: wire.MaxQueueLimit})
	if err != nil {
		return err
	}
	for _, item := range slices.Backward(live.Queue) {
		j := unqueued[item.ID]
		if j == nil || j.User != item.User || j.Project != item.Project || j.Login != item.Login {
			continue
		}
		if _, err := c.cancelInQueue(item.ID, j.Project, by); err != nil {
			return err
		}
	}
	return nil
}

// cancelInQueue cancels one waiting claim, and reports whether the queue had that claim. Several waiting claims can have
// one ID, so the leader checks the caller's rights too. For a member, those rights extend to the given project.
func (c *call) cancelInQueue(id, project, by string) (bool, error) {
	cancel := &cluster.Cancellation{ID: id, By: by, OwnOnly: c.action == policy.WriteOwnClaims}
	switch c.action {
	case policy.WriteHolds:
		cancel.Project = project
		cancel.OwnOnly = project == ""
	case policy.WriteOwnClaims:
		cancel.Project = c.cancelsWithin()
	}
	live, err := c.live(c.r.Context(), cluster.LiveRequest{Cancel: cancel})
	return live.Canceled != nil, err
}

// cancelUnlisted cancels the selected jobs of "treenode run" that the queue does not list, because they are
// disconnected or have yet to return to a new leader. It finds them by owner or by ID, but not by name.
func (c *call) cancelUnlisted(f *joblist.Filter, by string, resp *wire.CanceledJobs) error {
	if owner, allowed := c.cancelableOwner(f.Owner); allowed && len(f.Refs) == 0 {
		live, err := c.live(c.r.Context(), cluster.LiveRequest{CancelAll: &cluster.OwnerCancellation{Owner: owner, By: by, Project: c.cancelsWithin()}})
		for i := range live.Queue {
			resp.Waiting = append(resp.Waiting, live.Queue[i].ID)
		}
		return err
	}
	var unknown []string
	for i, ref := range resp.Unknown {
		if id, isID := tree.ParseJobID(ref); isID && i < maxAbsentIDs {
			canceled, err := c.cancelInQueue(id.String(), c.out.identity.Project, by)
			if err != nil && wireError(err).Code != wire.CodeForbidden {
				return err
			}
			if canceled {
				resp.Waiting = append(resp.Waiting, id.String())
				continue
			}
		}
		unknown = append(unknown, ref)
	}
	resp.Unknown = unknown
	return nil
}

// canceledJobError returns the rejection of a request whose job was canceled while its waiter was away, or nil.
func canceledJobError(s *tree.State, req *findRequest) *wire.Error {
	consumer := req.consumers[0].Consumer
	if !jobid.KindOf(consumer).MayBeSubmitted() {
		return nil // a job of "treenode run" has no record yet, so a record with its ID belongs to another job
	}
	j, ok := s.Job(tree.JobOf(consumer))
	if !ok || j.State != tree.JobCanceled || j.Started != 0 || j.Login != req.details.Login || j.Host != req.details.Host {
		return nil
	}
	return reject(wire.CodeCanceled, "", "%s", j.Reason)
}

// jobHistorySubject returns the job that the subject of a history names by its ID, or nil. Other objects of that name
// take precedence.
func (c *call) jobHistorySubject(view *fsm.View, subject string) *tree.Job {
	kind, name := splitSubject(subject)
	name = jobid.Clean(name)
	id, isID := tree.ParseJobID(name)
	if !isID || kind == "provider" || kind == "project" {
		return nil
	}
	if _, current := historyQuery(view.Tree, subject); current != nil {
		return nil
	}
	source, private := c.jobSource(view), c.seesPrivateJob()
	found, _ := source.Find(&joblist.Filter{Refs: []string{name}, Visible: func(e *joblist.Entry) bool {
		return e.ID == id && (c.action != policy.ReadOwnHistory || private(e.Job))
	}})
	if len(found) == 0 {
		return nil
	}
	return found[0].Job
}
