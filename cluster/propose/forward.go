package propose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/event"
	"github.com/treenode/treenode/cluster/failpoint"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/retry"
	"github.com/treenode/treenode/cluster/roster"
	"github.com/treenode/treenode/fsm"
)

// Commands that wait on a follower go to the leader together, in one call: a call and
// its answer cost both nodes as much as the command. forward_wire.go is how they are
// written.

// forwardsInFlight is how many calls with commands may be under way to the
// leader.
const forwardsInFlight = 2

// forward sends a group of commands to whichever node leads now.
func (pr *Proposer) forward(group []*proposal, release func()) {
	leader, self, ok := pr.Leader()
	if !ok || self {
		// The callers come again, and find that it is this node.
		refuseAll(group, errs.New(errs.NoLeader, nil, "another node was thought to lead"))
		release()
		return
	}
	go func() {
		ctx, cancel := forwardContext(group)
		defer cancel()
		// The callers come again then, under the same request ids.
		ctx, cancel = pr.UntilReplaced(ctx, leader)
		defer cancel()
		form, err := pr.formFor(ctx, leader, group)
		if err != nil {
			release()
			refuseAll(group, err)
			return
		}
		begun := time.Now()
		answer, err := pr.Call(ctx, leader, form.verb(), encodeForward(group, form))
		back := time.Now()
		release() // before the answers, which make the next commands come
		pr.Observe(event.Event{Kind: event.Forward, Took: back.Sub(begun), Count: len(group), Err: err})
		if err != nil {
			pr.leaderLevel.Store(nil) // it may be another program when it is back
			refuseAll(group, retry.CallError(err))
			return
		}
		results, err := decodeForwarded(answer, len(group))
		if err != nil {
			// The leader did something, this node can't tell what.
			refuseAll(group, errs.New(errs.OutcomeUnknown, err, "the leader's answer can't be read"))
			return
		}
		failpoint.Reach(failpoint.CommitRelayed)
		for i, p := range group {
			if p.traced != nil {
				results[i].passed = &passage{sent: begun, back: back}
			}
			p.done <- results[i]
		}
	}()
}

// forwardContext ends when the last caller of the group has given up.
func forwardContext(group []*proposal) (context.Context, context.CancelFunc) {
	var last time.Time
	for _, p := range group {
		if p.deadline.IsZero() {
			return context.WithCancel(context.Background())
		}
		if p.deadline.After(last) {
			last = p.deadline
		}
	}
	return context.WithDeadline(context.Background(), last)
}

// leaderLevel is what a leader said that it reads.
type leaderLevel struct {
	raftID string
	level  int
	asked  time.Time
}

// askLevelEvery is how often a leader that does not know peer.VerbOrigins is asked again:
// it may be given a newer program and lead again as the same server.
const askLevelEvery = time.Second

// formFor chooses how a group goes to the leader. The error is an *Error; nothing
// was sent then.
func (pr *Proposer) formFor(ctx context.Context, leader string, group []*proposal) (forwardForm, error) {
	if pr.Level() >= fsm.LevelOrigins {
		return originForward, nil
	}
	asked := slices.ContainsFunc(group, func(p *proposal) bool { return p.source != nil })
	if !asked || pr.Newest < fsm.LevelOrigins {
		return plainForward, nil
	}
	id := pr.LeaderID()
	known := pr.leaderLevel.Load()
	if known == nil || known.raftID != string(id) || known.level < fsm.LevelOrigins && time.Since(known.asked) > askLevelEvery {
		h, err := pr.Greet(ctx, leader)
		if err == nil && h.RaftID != string(id) {
			err = fmt.Errorf("server %s answers at %s", h.RaftID, leader)
		}
		if err != nil {
			return plainForward, errs.New(errs.NoLeader, err, "the leader %s can't be asked what it reads", id)
		}
		known = &leaderLevel{h.RaftID, roster.LevelOf(h), time.Now()}
		pr.leaderLevel.Store(known)
	}
	return known.level >= fsm.LevelOrigins, nil
}

// checkForwarded refuses what must never be in the log: an entry that the
// machine can't read halts every node, for good.
func checkForwarded(f forwarded) (fsm.Command, *source, error) {
	if err := checkSize(f.command); err != nil {
		return fsm.Command{}, nil, err
	}
	cmd, err := fsm.DecodeCommand(f.command)
	if err != nil {
		return fsm.Command{}, nil, &peer.Error{Code: peer.CodeBadRequest, Message: fmt.Sprintf("the command can't be read: %v", err)}
	}
	from, err := decodeSource(f.origin)
	if err != nil {
		return fsm.Command{}, nil, &peer.Error{Code: peer.CodeBadRequest, Message: fmt.Sprintf("where the command comes from can't be read: %v", err)}
	}
	return cmd, from, nil
}

// takeForwarded checks a command of another node, asks the policy, and has it
// proposed.
func (pr *Proposer) takeForwarded(ctx context.Context, f forwarded, form forwardForm) (*proposal, error) {
	cmd, from, err := checkForwarded(f)
	if err != nil {
		return nil, err
	}
	if from == nil && pr.Config.Authorize != nil {
		old := false
		if form == plainForward {
			read, err := pr.originsRead()
			if err != nil {
				return nil, err
			}
			old = !read
		}
		if !old {
			err := errs.New(errs.Forbidden, nil, "the change does not say where it comes from; give every node the same settings for who may do what")
			if form == plainForward { // a code that whoever uses this form knows
				return nil, &peer.Error{Code: peer.CodeRefused, Message: err.Error()}
			}
			return nil, err
		}
	}
	if err := pr.authorize(from, cmd); err != nil {
		return nil, err
	}
	if err := pr.CommandRead(ctx, cmd, f.command); err != nil {
		return nil, notRead(err)
	}
	if f.command, err = pr.restrict(cmd, f.command, from); err != nil {
		return nil, err
	}
	var span Span
	if len(f.span) > 0 {
		span = pr.Begin(ctx, SpanPropose, f.span)
	}
	p, err := pr.entries.of(f.command).enqueue(within(ctx, span), f.command, nil, from)
	if err != nil && span != nil {
		span.End(err)
	}
	return p, err
}

// AnswerForward answers peer.VerbForward and peer.VerbOrigins.
func (pr *Proposer) AnswerForward(ctx context.Context, verb peer.Verb, body []byte) ([]byte, error) {
	form := forwardForm(verb == peer.VerbOrigins)
	if _, self, _ := pr.Leader(); !self {
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: "this node does not lead"}
	}
	commands, err := decodeForward(body, form)
	if err != nil {
		return nil, err
	}
	waiting := make([]*proposal, len(commands))
	refused := make([]error, len(commands))
	for i, command := range commands {
		waiting[i], refused[i] = pr.takeForwarded(ctx, command, form)
	}
	var answer []byte
	for i, p := range waiting {
		result, err := fsm.Result{}, refused[i]
		if err == nil {
			result, err = pr.entries.of(commands[i].command).await(ctx, p)
			p.traced.end(err)
		}
		answer = appendForwarded(answer, result, err)
	}
	failpoint.Reach(failpoint.CommitForwarded)
	return answer, nil
}

// peerErrorOf is the reverse of retry.CallError, on the leader's side.
func peerErrorOf(err error) *peer.Error {
	var e *errs.Error
	var refused *peer.Error
	switch {
	case errors.As(err, &refused):
		return refused
	case !errors.As(err, &e):
		return &peer.Error{Code: peer.CodeInternal, Message: err.Error()}
	}
	code := peer.CodeInternal
	switch e.Code {
	case errs.NoLeader:
		code = peer.CodeNotLeader
	case errs.Busy, errs.Deadline:
		code = peer.CodeBusy
	case errs.Stopping, errs.NotReady:
		code = peer.CodeNotReady
	case errs.TooLarge:
		code = peer.CodeTooLarge
	case errs.Invalid, errs.MemberNotFound, errs.MemberExists, errs.LastVoter, errs.ClusterMismatch:
		code = peer.CodeRefused
	case errs.Forbidden:
		return &peer.Error{Code: peer.CodeForbidden, Message: e.Text()}
	case errs.OutcomeUnknown, errs.Halted:
		code = peer.CodeOutcome
	case errs.Internal:
	}
	return &peer.Error{Code: code, Message: e.Error()}
}

// notRead is a leader's answer to a node that forwards a command which not all
// members read. To be "not ready" would mean to that node that another one leads.
func notRead(err error) error {
	var e *errs.Error
	if errors.As(err, &e) && e.Code == errs.NotReady {
		return &peer.Error{Code: peer.CodeNotRead, Message: e.Text()}
	}
	return err
}
