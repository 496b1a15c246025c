package labsim

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

// This file has histories in which the copy of a project fails to arrive. Packing, sending and unpacking are real. The
// machines share one disk, so each job has a project of its own.

const (
	// copySeeds is set in the seeds of these histories, together with waiterSeeds.
	copySeeds = 1 << 53

	defaultCopyHistories = 4
	// maxDeliveryWait is how long a job keeps its claim for a transfer, as in package dispatch.
	maxDeliveryWait = time.Minute

	// These are the faults of a transfer, and the names of their counts.
	transferCut       = "transfers of a copy broke off"
	transferCorrupted = "transfers of a copy were corrupted"
	transferSlow      = "transfers of a copy took longer than an offer may"
	transferLate      = "transfers of a copy outlasted their job's claim"

	duringTransfer waiterStep = "waiters died during the transfer of a copy"
)

var (
	transferFaults = []string{transferCut, transferCorrupted, transferSlow, transferLate, string(duringTransfer)}
	copyScene      = event{"copies that fail to arrive", 1, 1, faultyTransfers}
)

func TestCopies(t *testing.T) {
	playSeeds(t, waiterSeeds|copySeeds, defaultCopyHistories, transferFaults)
}

// copiedProject is the project of a job with --copy.
type copiedProject struct {
	*projectcopy.Copy
	// code is the content that the project's only file had at the submission.
	code []byte
	// faults are the faults to inject into the project's next transfers.
	faults []string
}

// faultyTransfers submits one job for each kind of fault. A job may also meet a second fault. Every job must still start.
func faultyTransfers(a *action) {
	const maxDelay = 15 * time.Minute
	for _, fault := range transferFaults {
		j := a.sceneJob(1, time.Second, 0)
		j.user = a.submitter(j.user)
		h := a.homeOf(j.user, a.machines[0])
		a.prepare(j, h, false)
		s := j.submission
		s.deathSteps = nil
		project, archive := a.newProject(j.name)
		project.faults = []string{fault, pick(a.Rand, transferFaults)}
		s.project = project
		o := &waiter.Order{Description: s.description()}
		o.Job.Copy = project.Copy
		h.send([]*labJob{j}, &waiter.Submission{Orders: []*waiter.Order{o}, Files: map[string][]byte{project.Digest: archive}})
		for waited := time.Duration(0); j.alive() && waited < maxDelay; waited += time.Second {
			a.sleep(time.Second)
		}
		if j.supervisor == nil && !s.withdrawn {
			a.fail(served, "%s has not started after the faults of its copy: %v", j, j.err)
		}
	}
}

// newProject creates a project, packs it and deletes its directory. It also returns the archive, which spans several frames.
func (a *action) newProject(name string) (*copiedProject, []byte) {
	dir, code := filepath.Join(a.dir, "project of "+name), make([]byte, 100<<10)
	for i := range code {
		code[i] = byte(a.Uint32())
	}
	must(os.Mkdir(dir, 0o700))
	must(os.WriteFile(dir+"/code", code, 0o600))
	snapshot, archive := pack(a.ctx, dir)
	must(os.RemoveAll(dir))
	return &copiedProject{Copy: snapshot.Copy, code: code}, archive
}

// faultyInput is the input of ssh. It applies the next fault of a project to the second frame of its archive.
type faultyInput struct {
	io.WriteCloser
	login login
	// sending is the job whose copy the latest request has named. frames counts the frames sent since that request.
	sending *submission
	frames  int
}

func (in *faultyInput) Write(message []byte) (int, error) {
	fault := ""
	in.login.unlessDead(func() { fault = in.nextFault(message) })
	switch fault {
	case transferCut:
		_, _ = in.WriteCloser.Write(message[:len(message)/2])
		_ = in.Close()
	case transferCorrupted:
		message = bytes.ReplaceAll(message, []byte("A"), []byte("B"))
	case transferSlow:
		time.Sleep(2 * offerTimeout)
	case transferLate:
		time.Sleep(maxDeliveryWait + 2*offerTimeout)
	}
	return in.WriteCloser.Write(message)
}

// nextFault returns the fault that a message meets, or "".
func (in *faultyInput) nextFault(message []byte) string {
	for _, j := range in.login.home.jobs {
		if p := j.submission.project; p != nil && bytes.Contains(message, []byte(p.Digest)) {
			in.sending, in.frames = j.submission, 0
		}
	}
	s := in.sending
	if s == nil || len(s.project.faults) == 0 || !bytes.Contains(message, []byte(`{"Input":`)) {
		return ""
	}
	in.frames++
	if in.frames != 2 {
		return ""
	}
	fault := s.project.faults[0]
	s.project.faults = s.project.faults[1:]
	s.waiter.logf("sends its copy, with the fault %q", fault)
	if exists(s.project.Path()) {
		s.job.lab.fail(accurate, "the copy of %s exists before its archive has arrived", s.job)
	}
	if fault == string(duringTransfer) {
		s.diesAt, s.skips = duringTransfer, 0
		s.reach(s.waiter, duringTransfer)
	} else {
		s.job.lab.counts[fault]++
	}
	return fault
}

// observeDelivery wraps deliver to record which waiter holds the claim during the transfer, which precedes the offer.
func (s *submission) observeDelivery(p *program, deliver func(context.Context, client.ClaimDetails)) func(context.Context, client.ClaimDetails) {
	return func(ctx context.Context, claim client.ClaimDetails) {
		p.unlessKilled(func() { s.claimed[claim.Hold.Consumer] = p })
		deliver(ctx, claim)
	}
}

// checkCopy checks that a job with a project starts in a complete copy.
func (s *submission) checkCopy(start *dispatch.Start) {
	if s.project == nil {
		return
	}
	code, err := os.ReadFile(s.project.Path() + "/code")
	if start.Copy == nil || !bytes.Equal(code, s.project.code) {
		s.job.lab.fail(accurate, "%s starts without the code that was submitted: %v", s.job, err)
	}
}

// deliveryTime returns how long the job may keep a claim before its offer begins.
func (s *submission) deliveryTime() time.Duration {
	if s.project == nil {
		return 0
	}
	return maxDeliveryWait
}
