package tree

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"iter"
	"strings"
	"unicode/utf8"
)

// This file has the records of jobs; job_ops.go has their operations. A record holds no resources, and no
// command line or environment.

// JobID identifies a job. The UUID of each of its claims begins with the same four bytes.
type JobID uint32

// JobOf returns the ID of the job to which a claim may belong.
func JobOf(consumer UUID) JobID { return JobID(binary.BigEndian.Uint32(consumer[:])) }

// ParseJobID parses eight hexadecimal digits.
func ParseJobID(s string) (JobID, bool) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != 4 {
		return 0, false
	}
	return JobID(binary.BigEndian.Uint32(b)), true
}

// String returns eight lowercase hexadecimal digits.
func (id JobID) String() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint32(make([]byte, 0, 4), uint32(id)))
}

// JobState is a stage in the life of a job. The numbers are part of the log format.
type JobState uint8

// The states of a job. JobDone and all later states mean that the job has ended.
const (
	JobWaiting JobState = iota
	JobRunning
	JobDone
	JobFailed
	JobTimeout
	JobCanceled
	// JobLost is stored only once the job's ExpiredClaim is removed. Until then the record is JobRunning.
	JobLost

	// NumJobStates is the number of states.
	NumJobStates = iota
)

var jobStateNames = [NumJobStates]string{"waiting", "running", "done", "failed", "timeout", "canceled", "lost"}

// String returns the state's name on the wire.
func (s JobState) String() string { return jobStateNames[s] }

// Ended reports whether the state means that the job has ended.
func (s JobState) Ended() bool { return s >= JobDone }

// The limits of records.
const (
	// One person's largest sweep leaves room for the rest of the project.
	maxUnfinishedJobsOfPerson  = 10_000
	maxUnfinishedJobsOfProject = 25_000
	maxUnfinishedJobs          = 50_000
	// maxEndedJobs is how many ended records are kept. See putEndedJob.
	maxEndedJobs = 50_000
	// maxJobTextBytes limits the path of a log, a reason, and JobSpec.After.
	maxJobTextBytes = 1024
)

// JobSpec is what a job's owner says about it.
type JobSpec struct {
	ID JobID
	// Project and User are filled in as for a new claim.
	Project, User string
	// Name is a label that many jobs may share.
	Name string
	// Login, Host and Command are as in Details. Host is the machine on which the job was submitted.
	Login, Host, Command string
	// Wants describes the resources that the job asks for.
	Wants string
	// Log is the path of the job's output.
	Log string
	// After and MaxRunning tell people what the job waits for before it enters the queue. The store does not enforce them.
	After      string
	MaxRunning uint32
	// Fields has the descriptive fields that were added later. It needs RulesJobFields.
	Fields JobFields
}

// person returns the job's user or, if it has none, its login name.
func (j *JobSpec) person() string { return cmp.Or(j.User, j.Login) }

// personKey identifies the job's person within its project.
func (j *JobSpec) personKey() string { return j.Project + "\x00" + j.person() }

// Job is the record of a job.
type Job struct {
	JobSpec
	State JobState
	// ExitCode is set for JobFailed.
	ExitCode uint8
	// Reason says why the job has ended, if the state and the exit code do not.
	Reason string
	// Consumer, Machine and Started are set if the job has started. Until the job ends, Ended is the end of its previous
	// part, if any.
	Consumer                  UUID
	Machine                   string
	Submitted, Started, Ended Time
	// EndNumber is the position of this job's end in the sequence of all ends of jobs, starting at 1.
	EndNumber uint64
	// RetriedAs is the job that has been submitted in place of this one, or 0.
	RetriedAs JobID
	GPUUse    GPUUse
	// Dismissed is set if the job no longer counts among the jobs of its name. The store only keeps the mark.
	Dismissed bool
}

// personEndKey sorts the ended jobs of each person by their EndNumber.
func (j *Job) personEndKey() string {
	return string(binary.BigEndian.AppendUint64([]byte(j.personKey()+"\x00"), j.EndNumber))
}

// GPUUse sums up the readings of a job's GPUs.
type GPUUse struct {
	// Measured is false if there were no readings.
	Measured bool
	// MeanPercent is the mean utilization, and PeakMiB the most memory that was in use on one GPU.
	MeanPercent uint8
	PeakMiB     uint32
}

// JobTotals counts, by state, how often a job has ever ended. A lost job whose outcome arrives counts twice.
type JobTotals [NumJobStates]uint64

func (t *JobTotals) sum() (n uint64) {
	for _, count := range t {
		n += count
	}
	return n
}

// jobTables are the records of jobs, and the cancellations that running jobs have yet to obey.
type jobTables struct {
	jobs          table[JobID, *Job]
	jobTotals     JobTotals
	cancellations table[UUID, CancellationRecord] // by consumer

	// Indexes.
	endedJobs     table[uint64, JobID] // by EndNumber
	endedByPerson table[string, JobID] // by personEndKey
	endedCounts   table[string, int]   // by personKey
	// unfinishedJobs counts each job twice: for its project, and for its personKey.
	unfinishedJobs table[string, int]
}

func newJobTables() jobTables {
	return jobTables{
		jobs: newTable[JobID, *Job](searchOrdered), cancellations: newTable[UUID, CancellationRecord](SearchUUID),
		endedJobs: newTable[uint64, JobID](searchOrdered), unfinishedJobs: newTable[string, int](searchOrdered),
		endedByPerson: newTable[string, JobID](searchOrdered), endedCounts: newTable[string, int](searchOrdered),
	}
}

func (t *jobTables) freezeJobs() {
	t.jobs.edit = nil
	t.cancellations.edit = nil
	t.endedJobs.edit = nil
	t.endedByPerson.edit = nil
	t.endedCounts.edit = nil
	t.unfinishedJobs.edit = nil
}

func (t *jobTables) numUnfinishedJobs() int { return t.jobs.len() - t.endedJobs.len() }

func checkJobText(field, value string, maxBytes int) *Error {
	if len(value) > maxBytes || !utf8.ValidString(value) || strings.ContainsRune(value, 0) {
		return invalid(field, "the text must be valid UTF-8 without NUL, of at most %d bytes", maxBytes)
	}
	return nil
}

// check validates the spec. prefix is the path of its fields.
func (j *JobSpec) check(prefix string) *Error {
	for _, f := range [...]struct{ name, value string }{
		{"project", j.Project}, {"user", j.User}, {"login", j.Login}, {"host", j.Host}, {"command", j.Command}, {"wants", j.Wants},
	} {
		if e := checkJobText(prefix+f.name, f.value, MaxDetailBytes); e != nil {
			return e
		}
	}
	if j.Name != "" {
		if e := checkName(prefix+"name", j.Name); e != nil {
			return e
		}
	}
	return cmp.Or(checkJobText(prefix+"log", j.Log, maxJobTextBytes), checkJobText(prefix+"after", j.After, maxJobTextBytes), j.Fields.check(prefix+"fields"))
}

// indexJob adds a record to the indexes if sign is 1, and removes it if sign is -1.
func (t *jobTables) indexJob(j *Job, sign int) {
	if !j.State.Ended() {
		addCount(&t.unfinishedJobs, j.Project, sign)
		addCount(&t.unfinishedJobs, j.personKey(), sign)
		return
	}
	addCount(&t.endedCounts, j.personKey(), sign)
	if sign > 0 {
		t.endedJobs.set(j.EndNumber, j.ID)
		t.endedByPerson.set(j.personEndKey(), j.ID)
	} else {
		t.endedJobs.delete(j.EndNumber)
		t.endedByPerson.delete(j.personEndKey())
	}
}

// addCount changes a count. A count that reaches 0 is removed from the table.
func addCount(counts *table[string, int], key string, change int) {
	if n, _ := counts.get(key); n+change == 0 {
		counts.delete(key)
	} else {
		counts.set(key, n+change)
	}
}

// putJob stores a record, which must not be modified afterwards.
func (d *draft) putJob(j *Job) error {
	if err := d.step("put job"); err != nil {
		return err
	}
	if old, ok := d.jobs.get(j.ID); ok {
		d.indexJob(old, -1)
	}
	d.jobs.set(j.ID, j)
	d.indexJob(j, 1)
	return nil
}

// putEndedJob stores the record of a job that has just ended. If there are too many ended records, it drops one of them.
func (d *draft) putEndedJob(j Job) error {
	j.EndNumber = d.jobTotals.sum() + 1
	if err := d.putJob(&j); err != nil {
		return err
	}
	d.jobTotals[j.State]++
	if d.endedJobs.len() <= maxEndedJobs {
		return nil
	}
	dropped, _ := d.jobs.get(d.jobToDrop())
	d.indexJob(dropped, -1)
	d.jobs.delete(dropped.ID)
	return nil
}

// jobToDrop finds the person with the most ended records, and returns that person's job that ended first. So one person's
// sweep does not remove the record of another person's failure. Before RulesJobFields, it returns the job that ended first,
// regardless of its owner.
func (d *draft) jobToDrop() (first JobID) {
	if d.rules < RulesJobFields {
		d.endedJobs.ascend(0, func(_ uint64, id JobID) bool {
			first = id
			return false
		})
		return first
	}
	var person string
	var most int
	d.endedCounts.ascend("", func(key string, n int) bool {
		if n > most {
			person, most = key, n
		}
		return true
	})
	d.endedByPerson.ascend(person+"\x00", func(_ string, id JobID) bool {
		first = id
		return false
	})
	return first
}

// endJob ends a job by the store's own decision, without an outcome from the job.
func (d *draft) endJob(j *Job, state JobState, reason string) error {
	next := *j
	next.State = state
	next.Reason = reason
	next.Ended = d.at
	return d.putEndedJob(next)
}

// Job returns the record of a job. The caller must not modify it.
func (s *State) Job(id JobID) (*Job, bool) { return s.jobs.get(id) }

// Jobs iterates over the records by ID. The caller must not modify them.
func (s *State) Jobs() iter.Seq[*Job] { return s.allJobs() }

func (t *jobTables) allJobs() iter.Seq[*Job] {
	return func(yield func(*Job) bool) {
		t.jobs.ascend(0, func(_ JobID, j *Job) bool { return yield(j) })
	}
}

// NumJobs returns the number of records, and how many of them have not ended.
func (s *State) NumJobs() (all, unfinished int) { return s.jobs.len(), s.numUnfinishedJobs() }

// JobTotals returns how many jobs have ever ended.
func (s *State) JobTotals() JobTotals { return s.jobTotals }

// CanceledBy returns who has canceled the job of a claim, or "" if nobody has.
func (s *State) CanceledBy(consumer UUID) string {
	c, _ := s.cancellations.get(consumer)
	return c.By
}

// CancellationRecord is the cancellation of a claim's job.
type CancellationRecord struct {
	Consumer UUID
	By       string
	// IdleSeconds is the limit for which StopIdle has stopped the claim, or 0 if a person has canceled it.
	IdleSeconds int64
}

// state returns the state in which the canceled job ends.
func (c CancellationRecord) state() JobState {
	if c.IdleSeconds != 0 {
		return JobTimeout
	}
	return JobCanceled
}

// reason returns why the canceled job ends.
func (c CancellationRecord) reason() string {
	if c.IdleSeconds != 0 {
		return "its GPUs were idle for more than " + formatSeconds(c.IdleSeconds) + ", and another job was waiting"
	}
	return canceledReason(c.By)
}

func (d *draft) putCancellation(c CancellationRecord) error {
	if err := d.step("put cancellation"); err != nil {
		return err
	}
	d.cancellations.set(c.Consumer, c)
	return nil
}

// CancellationRecords iterates over the cancellations in consumer order.
func (s *State) CancellationRecords() iter.Seq[CancellationRecord] {
	return func(yield func(CancellationRecord) bool) {
		s.cancellations.ascend(UUID{}, func(_ UUID, c CancellationRecord) bool { return yield(c) })
	}
}

// AddCancellation adds the cancellation of a claim's job.
func (b *Builder) AddCancellation(r CancellationRecord) { b.s.cancellations.set(r.Consumer, r) }

// SetJobTotals sets how many jobs have ever ended.
func (b *Builder) SetJobTotals(t JobTotals) { b.s.jobTotals = t }

// AddJob adds the record of a job.
func (b *Builder) AddJob(j Job) {
	if _, twice := b.s.jobs.get(j.ID); twice {
		b.fail("job %s has two records", j.ID)
	}
	b.s.jobs.set(j.ID, &j)
	b.s.indexJob(&j, 1)
}

func (s *State) checkJobs() error {
	ended, unfinished := 0, 0
	for j := range s.Jobs() {
		if err := s.checkJobRecord(j); err != nil {
			return err
		}
		if j.State.Ended() {
			ended++
		}
	}
	s.unfinishedJobs.ascend("", func(_ string, n int) bool {
		unfinished += n
		return true
	})
	counted := 0
	s.endedCounts.ascend("", func(_ string, n int) bool {
		counted += n
		return true
	})
	if ended != counted || ended != s.endedByPerson.len() {
		return fmt.Errorf("the indexes by person count %d and list %d ended jobs, but %d have ended", counted, s.endedByPerson.len(), ended)
	}
	if ended != s.endedJobs.len() || unfinished != 2*(s.jobs.len()-ended) {
		return fmt.Errorf("the indexes have %d ended and %d unfinished jobs, but %d of %d have ended", s.endedJobs.len(), unfinished/2, ended, s.jobs.len())
	}
	for r := range s.CancellationRecords() {
		if _, exists := s.consumer(r.Consumer); !exists || r.By == "" || r.IdleSeconds < 0 {
			return fmt.Errorf("consumer %s has an invalid cancellation", r.Consumer)
		}
	}
	return nil
}

func (s *State) checkJobRecord(j *Job) error {
	if e := j.check(""); e != nil {
		return fmt.Errorf("job %s: %w", j.ID, e)
	}
	indexed, ok := s.endedJobs.get(j.EndNumber)
	switch {
	case j.State >= NumJobStates:
		return fmt.Errorf("job %s has the unknown state %d", j.ID, j.State)
	case j.State == JobRunning && !s.known(j.Consumer) && !j.Interrupted():
		return fmt.Errorf("job %s is running, but has neither a claim nor an expired one", j.ID)
	case j.State.Ended() && (!ok || indexed != j.ID || j.EndNumber > s.jobTotals.sum()):
		return fmt.Errorf("job %s has the invalid end number %d", j.ID, j.EndNumber)
	}
	return nil
}
