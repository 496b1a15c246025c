package waiter

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
	"github.com/treenode/treenode/internal/handover"
)

// This file admits a new job, and tells the caller of the result.

// serveCall serves one connection. A job that is accepted calls release, and goes on waiting.
func (s *server) serveCall(ctx context.Context, conn net.Conn, release func()) {
	var c call
	_ = conn.SetReadDeadline(time.Now().Add(callTimeout)) // Decode reports a closed connection
	if json.NewDecoder(io.LimitReader(conn, maxCallBytes)).Decode(&c) != nil {
		return
	}
	s.program.upgrade(ctx, c.Program)
	if c.Submission == nil {
		return
	}
	s.program.makeWayFor(c.Submission.Allowance)
	from := newCaller(conn, release)
	o := &c.Submission.Order
	from.send(notice{})
	switch earlier := s.find(o.Job.ID); {
	case o.Format != orderFormat:
		from.send(notice{Failure: failureOf(errors.New("your waiter is of another version; end the process tn-waiter, and try again"))})
	case earlier != nil && c.Submission.Repeated:
		from.send(notice{Accepted: earlier.accepted()})
	case earlier != nil:
		from.send(notice{Failure: failureOf(errors.New("another of your jobs has had the same ID; try again"))})
	default:
		(&waitingJob{Order: o, server: s, caller: from}).submit(ctx, c.Submission)
	}
}

// find returns the order of a job that has been accepted before, or nil.
func (s *server) find(id string) *Order {
	defer submit.UseFiles(string(s.dir))()
	for _, sub := range []string{"", endedDir} {
		if o, err := readOrder(s.dir.path(sub, id+orderSuffix)); err == nil {
			return o
		}
	}
	return nil
}

// submit admits a new job, and waits for it.
func (j *waitingJob) submit(outer context.Context, s *Submission) {
	ctx, stop := context.WithCancelCause(outer)
	defer stop(nil)
	j.stop, j.confirmed = stop, make(chan struct{})
	go func(from *caller) {
		if !<-from.confirmed {
			stop(errInterrupted)
		}
		close(j.confirmed)
	}(j.caller)
	j.Submitted, j.Queued = time.Now(), time.Now()
	c, release, err := j.server.clients.get(outer, &j.Connection)
	if err == nil {
		defer release()
		if err = j.prepare(ctx, c, s); err == nil {
			err = j.wait(ctx, c, s.Repeated)
		}
	}
	if j.caller != nil {
		j.reject(s, err, context.Cause(ctx))
	}
	if j.entry != nil {
		j.leave(outer, cmp.Or(context.Cause(ctx), err))
	}
}

// prepare finds the machines of a new job, begins its log, and warns of what may go wrong.
func (j *waitingJob) prepare(ctx context.Context, c *client.Client, s *Submission) (err error) {
	if pinned := handover.PinnedCluster(c); pinned != "" && pinned != j.Self.Cluster {
		handover.FollowRestore(c) // the other jobs of this client have not noticed yet
	}
	j.warnOfGroups(s.Allowance)
	j.fleet = j.newFleet(c)
	j.survey, err = j.fleet.Survey(ctx, j.Request.Question)
	if err != nil {
		return err
	}
	j.Machines = j.survey.Machines
	done := submit.UseFiles(j.Area)
	err = submit.Log(j.Job.Log).Printf("%s", s.Header)
	done()
	if err != nil {
		return fmt.Errorf("the job is not submitted, because its log cannot be written: %w", err)
	}
	for _, line := range slices.Concat(j.survey.LeftOut, j.server.changedScripts(j.Scripts)) {
		j.say(line)
	}
	remedy := ". Ask an administrator to run there: sudo loginctl enable-linger " + submit.LoginName()
	if names := j.survey.Lingers; len(names) > 0 {
		j.say(lingerText(strings.Join(names, ", ")))
	}
	if _, fallback := dirs(); j.server.dir == fallback {
		j.say(fmt.Sprintf("warning: the job is stored in %s, because ~/.local/state/treenode cannot be made, or others can write in it. "+
			"After a reboot, it waits until you run \"treenode jobs\" here", fallback))
	}
	if submit.EndsAtLogout(ctx) {
		j.say("warning: systemd ends your processes on this machine when you log out, so jobs that run here end, and others wait until you are back" + remedy)
	}
	if names := j.survey.EndsAtLogout; len(names) > 0 {
		j.say("warning: a job that starts on " + anyOf(names) + " ends with its login, because of KillUserProcesses=yes" + remedy)
	}
	if names := j.survey.Kerberos; len(names) > 0 {
		j.say("warning: ssh logs in to " + anyOf(names) + " only with your Kerberos ticket, so the job can't start there once that has expired. " +
			"Make a key without a passphrase, and run \"ssh-copy-id " + names[0] + "\"")
	}
	return nil
}

// warnOfGroups warns if the waiter lacks one of the caller's groups. It has those with which it was started.
func (j *waitingJob) warnOfGroups(callers Allowance) {
	id, lacks := j.server.program.allowance.missingGroup(callers)
	if !lacks {
		return
	}
	name := strconv.Itoa(id)
	if group, err := user.LookupGroupId(name); err == nil {
		name = group.Name
	}
	remedy := fmt.Sprintf("Run \"kill %d\", and then \"treenode jobs\"", os.Getpid())
	if !j.server.program.spawned {
		remedy = fmt.Sprintf("When no job of yours runs here, ask an administrator to run: sudo systemctl restart user@%d", os.Getuid())
	}
	j.say(fmt.Sprintf("warning: your waiter was started without your group %s, so it and the jobs on this machine can't use that group's files. %s", name, remedy))
}

// accept stores a new job, and lets "treenode submit" return. It does so once.
func (j *waitingJob) accept(ctx context.Context, mayPark bool) {
	if j.caller == nil || j.entry != nil || ctx.Err() != nil {
		return
	}
	var parked bool
	var err error
	j.entry, parked, err = j.server.admit(j.Order, mayPark)
	if err != nil {
		j.stop(err)
		return
	}
	j.log("%s", j.Waits(j.survey.Eligible))
	for _, line := range j.survey.LeftOut {
		j.log("%s", line)
	}
	j.caller.send(notice{Accepted: &Accepted{Machines: j.survey.Eligible, LeftOut: j.survey.LeftOut}})
	select {
	case <-j.confirmed:
	case <-time.After(callTimeout): // the caller is stopped, or its reader is slow
	}
	if ctx.Err() != nil {
		return
	}
	j.caller.detach()
	j.caller, j.survey = nil, submit.Survey{}
	if parked {
		j.log("waiting behind earlier jobs of yours, before the queue")
		j.stop(lifecycle.ErrSuspended)
	}
}

// reject tells the caller why the job was not submitted.
func (j *waitingJob) reject(s *Submission, err, cause error) {
	err = cmp.Or(cause, err, lifecycle.ErrMayHaveStarted)
	if s.RemoveLog {
		_ = os.Remove(string(j.Job.Log)) // it is only in the way
	} else if j.survey.Eligible != nil {
		j.log("job %s never started: %s", j.Job.ID, lifecycle.ErrorText(err))
	}
	j.caller.send(notice{Failure: failureOf(err)})
}

// Waits returns the sentence that tells the user of an accepted job.
func (o *Order) Waits(machines []string) string {
	wants := "its resources"
	if gpus := o.Request.Question.GPUs; gpus != nil && gpus.Count > 0 {
		wants = render.Count(gpus.Count, "GPU")
	}
	return fmt.Sprintf("job %s waits for %s on %s", o.Job.ID, wants, anyOf(machines))
}

// anyOf joins names, as in "a, b or c".
func anyOf(names []string) string {
	last := len(names) - 1
	if last <= 0 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// accepted describes a job whose waiter has died before it could tell the caller.
func (o *Order) accepted() *Accepted {
	var a Accepted
	for _, m := range o.Machines {
		if !m.Unfit {
			a.Machines = append(a.Machines, m.Name)
		}
	}
	return &a
}

// changedScripts returns a warning for each script of a new job that waiting jobs have named in another version. It
// counts each of those jobs once.
func (s *server) changedScripts(scripts []Script) (warnings []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, script := range scripts {
		var ids []string
		for _, e := range s.jobs {
			if slices.ContainsFunc(e.scripts, script.supersedes) {
				ids = append(ids, e.id)
				e.scripts = nil
			}
		}
		if len(ids) == 0 {
			continue
		}
		who := render.Count(int64(len(ids)), "waiting job")
		if slices.Sort(ids); len(ids) <= 3 {
			who += " (" + strings.Join(ids, ", ") + ")"
		}
		warnings = append(warnings, fmt.Sprintf("warning: %s has changed since the submission of %s. A job runs the file as it is at "+
			"its start, so give each its own file, or pass values as arguments", script.Path, who))
	}
	return warnings
}

// confirmation is the byte with which a caller says that the user has the job's ID.
const confirmation = '.'

// caller is the waiter's end of a submission.
type caller struct {
	conn net.Conn
	// detach closes the connection.
	detach func()
	// confirmed gets one value: false if the caller has gone without a confirmation.
	confirmed chan bool
}

func newCaller(conn net.Conn, release func()) *caller {
	c := &caller{conn: conn, detach: release, confirmed: make(chan bool, 1)}
	_ = conn.SetReadDeadline(time.Time{}) // Read reports a closed connection
	go func() {
		b, err := [1]byte{}, error(nil)
		for err == nil && b[0] != confirmation { // the call ends with a newline
			_, err = conn.Read(b[:])
		}
		c.confirmed <- err == nil || errors.Is(err, net.ErrClosed) // by detach
	}()
	return c
}

// send ignores errors: confirmed tells of a caller that has gone.
func (c *caller) send(n notice) {
	_ = c.conn.SetWriteDeadline(time.Now().Add(callTimeout))
	_ = json.NewEncoder(c.conn).Encode(n)
}
