package propose

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/retry"
	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// The leader answers questions that wait together one after the other, each on the state
// with the choices before it, whether these are in the log already or on their way. So they
// are in nobody's way but that of other changes. Who finds no room is told so on the strength
// of what is in the log: what is on its way may yet be refused.
//
// A question that takes long is put aside for those that don't.

const (
	// questionsMax bounds the questions that wait, chosenTogether those that are answered
	// together.
	questionsMax   = 4096
	chosenTogether = 256
	// flightsMax is how many groups of choices may wait for their commit at once.
	flightsMax = 2
	// choicesMax is how often a question is answered anew because other changes were faster.
	choicesMax = 16
	// quickSteps is how long a search may be that others wait for, some 10 ms.
	quickSteps = 200_000
	// consumerBytes is about what one more consumer takes in a question.
	consumerBytes = 256
)

// asking is a question that waits for its answer.
type asking struct {
	ctx      context.Context //nolint:containedctx // of who waits
	question *Question
	source   *source
	choices  int
	// taken is set by whoever decides first: the leader that proposes, or the caller that
	// gives up.
	taken atomic.Bool
	done  chan proposed // buffered, so that who answers never waits
}

func (a *asking) end(result fsm.Result, err error) { a.done <- proposed{result: result, err: err} }

// Choose has a claim made of a question by whichever node leads, and returns its result as
// Propose does. A refusal that is not about the request id says that there was no choice on
// the leader's state, with tree.CodeCapacityExceeded for a lack of room; a search on a
// linearizable view tells the reasons. It was not remembered.
func (pr *Proposer) Choose(ctx context.Context, q Question) (fsm.Result, error) {
	weight := consumerBytes * len(q.Choice.Consumers)
	if !pr.held.take(weight) {
		return fsm.Result{}, errs.New(errs.Busy, nil, "the commands on their way have %d bytes, the limit is %d", pr.held.held.Load(), pr.held.most)
	}
	defer pr.held.give(weight)
	from, err := pr.sourceOf(ctx)
	if err != nil {
		return fsm.Result{}, errs.New(errs.Invalid, err, "where the change comes from")
	}
	return pr.observed(ctx, func(Span) (fsm.Result, error) {
		return retry.UntilDone(ctx, pr, pr.Timeout, func(ctx context.Context) (fsm.Result, error) {
			return pr.chooseOnce(ctx, &q, from)
		})
	})
}

func (pr *Proposer) chooseOnce(ctx context.Context, q *Question, from *source) (fsm.Result, error) {
	if err := pr.Usable(); err != nil {
		return fsm.Result{}, err
	}
	leader, self, ok := pr.Leader()
	switch {
	case !ok:
		return fsm.Result{}, errs.New(errs.NoLeader, nil, "no leader is known")
	case self:
		if err := pr.CommandRead(ctx, q.command(), nil); err != nil {
			return fsm.Result{}, err
		}
		return pr.chooseHere(ctx, q, from)
	}
	return pr.chooseThere(ctx, leader, q, from)
}

// chooseHere waits for the answer of this node, which leads. Every member reads q.command,
// and so what comes of it: to find that out later would keep all questions waiting.
func (pr *Proposer) chooseHere(ctx context.Context, q *Question, from *source) (fsm.Result, error) {
	if q.turn != nil {
		return pr.waitHere(ctx, q, from)
	}
	a := &asking{ctx: ctx, question: q, source: from, done: make(chan proposed, 1)}
	select {
	case pr.questions <- a:
	default:
		return fsm.Result{}, errs.New(errs.Busy, nil, "%d questions are waiting already", questionsMax)
	}
	return pr.answered(ctx, a)
}

// answered waits for the answer.
func (pr *Proposer) answered(ctx context.Context, a *asking) (fsm.Result, error) {
	code := errs.Deadline
	select {
	case d := <-a.done:
		return d.result, d.err
	case <-ctx.Done():
	case <-pr.Stopped():
		code = errs.Stopping
	}
	if a.taken.CompareAndSwap(false, true) {
		return fsm.Result{}, errs.New(code, ctx.Err(), "nothing was chosen yet")
	}
	return fsm.Result{}, errs.New(errs.OutcomeUnknown, ctx.Err(), "a choice may have been proposed, its result did not come in time")
}

// flying is a choice on its way into the log.
type flying struct {
	*asking
	*proposal
	by  *gatherer
	txn tree.Txn
}

// flight is what was chosen together.
type flight struct {
	all []flying
	// later are questions that this flight is in the way of, unless it is refused.
	later []*asking
	// again are those whose choices were overtaken. They are known once all have a result.
	again []*asking
}

// answerQuestions answers those of a queue until the node stops, with so many steps for
// each. Those that take more are passed on; a nil channel takes none.
func (pr *Proposer) answerQuestions(queue <-chan *asking, steps int, hard chan<- *asking) {
	var flights []*flight // on their way, the oldest first
	landed := make(chan *flight, flightsMax)
	for {
		from := queue
		if len(flights) == flightsMax {
			from = nil
		}
		var group []*asking
		select {
		case a := <-from:
			group = append(group, a)
		case r := <-landed:
			flights = slices.DeleteFunc(flights, func(o *flight) bool { return o == r })
			group = slices.Concat(r.again, r.later)
		case <-pr.Stopped():
			return
		}
	more:
		for len(group) < chosenTogether {
			select {
			case a := <-queue:
				group = append(group, a)
			default:
				break more
			}
		}
		if signal.Closed(pr.Stopped()) {
			return // who waits sees that, too
		}
		if len(group) == 0 {
			continue
		}
		if r := pr.answerTogether(group, flights, steps, hard); r != nil {
			flights = append(flights, r)
			go func() {
				r.land()
				landed <- r
			}()
		}
	}
}

// ahead is the newest state with the choices that are on their way. Those that are in it
// already are refused, since their consumers are there, as are those that were overtaken.
func ahead(s *tree.State, flights []*flight, at tree.Time) *tree.State {
	if len(flights) == 0 {
		return s
	}
	batch := s.Batch()
	for _, r := range flights {
		for i := range r.all {
			_, _ = batch.Apply(at, r.all[i].txn, nil)
		}
	}
	return batch.State()
}

// answerTogether answers questions, or has choices proposed for them: those are a flight.
func (pr *Proposer) answerTogether(group []*asking, flights []*flight, steps int, hard chan<- *asking) *flight {
	view, at := pr.View(), pr.Now()
	state := ahead(view.Tree, flights, at)
	var r flight
	var chooser candidates.Chooser
	for _, a := range group {
		if pr.Leads() == nil {
			a.end(fsm.Result{}, errs.New(errs.NoLeader, nil, "this node does not lead, or not yet surely"))
			continue
		}
		if a.choices == 0 && a.ctx.Err() != nil {
			continue // its caller says what that means
		}
		chosen, err := a.question.On(view, state, at, steps, &chooser)
		if err == nil && state != view.Tree && chosen.Answer != nil && chosen.Answer.Refused != nil {
			// What is in its way may be no fact yet.
			if chosen, err = a.question.On(view, view.Tree, at, steps, new(candidates.Chooser)); err == nil && chosen.Answer == nil {
				r.later = append(r.later, a)
				continue
			}
		}
		switch {
		case errors.Is(err, candidates.ErrTooHard):
			select {
			case hard <- a:
			default:
				a.end(fsm.Result{}, errs.New(errs.Deadline, err, "there was too much to look at"))
			}
		case err != nil:
			a.end(fsm.Result{}, errs.New(errs.Internal, err, "the question can't be answered"))
		case chosen.Answer != nil:
			a.end(*chosen.Answer, nil)
		case a.choices == 0 && !a.taken.CompareAndSwap(false, true):
			// Its caller has given up.
		default:
			p, by, err := pr.proposeChosen(a, &chosen)
			if err != nil {
				a.end(fsm.Result{}, err)
				continue
			}
			r.all, state = append(r.all, flying{a, p, by, chosen.Command.Txn}), chosen.State
		}
	}
	if len(r.all) > 0 {
		return &r
	}
	if len(r.later) > 0 { // then there are flights before
		last := flights[len(flights)-1]
		last.later = append(last.later, r.later...)
	}
	return nil
}

// land waits until all of a flight have a result.
func (r *flight) land() {
	for _, f := range r.all {
		result, err := f.by.await(f.ctx, f.proposal)
		if f.choices++; err != nil || !Overtaken(&result) {
			f.end(result, err)
		} else if f.choices == choicesMax {
			f.end(fsm.Result{}, errs.New(errs.Busy, nil, "other changes were faster %d times", choicesMax))
		} else {
			r.again = append(r.again, f.asking)
		}
	}
}

// proposeChosen has a choice proposed, with its note and its caller's restriction.
func (pr *Proposer) proposeChosen(a *asking, c *Chosen) (*proposal, *gatherer, error) {
	cmd, err := pr.restrictChosen(c.Command, a)
	if err != nil {
		return nil, nil, err
	}
	command, _, err := pr.encode(cmd)
	if err != nil {
		return nil, nil, err
	}
	by := pr.entries.of(command)
	p, err := by.enqueue(a.ctx, command, a.question.Note(c, command), a.source)
	return p, by, err
}

// askedQuestion is a question from another node, as JSON: VerbChoose. The answer is that of
// one command of VerbOrigins.
type askedQuestion struct {
	// Claim is Question.command: what a leader does not know of it, it refuses.
	Claim    []byte             `json:"Claim"`
	Print    []byte             `json:"Print"`
	Request  candidates.Request `json:"Request"`
	Level    string             `json:"Level,omitzero"`
	Together bool               `json:"Together,omitzero"`
	Source   []byte             `json:"Source"` // that of appendSource
	Turn     *turn              `json:"Turn,omitzero"`
}

// command is what becomes of the question, but for the places: its consumers get nothing yet.
// What is proposed in the end has these operations, and these preconditions but for the caller's
// restriction.
func (q *Question) command() fsm.Command {
	return fsm.Command{RequestID: q.RequestID, Txn: q.txn(tree.Claim{Consumers: q.Choice.Consumers})}
}

func (q *Question) asked(from *source) ([]byte, error) {
	claim := q.command()
	encoded, err := claim.Encode()
	if err != nil {
		return nil, err
	}
	return json.Marshal(askedQuestion{encoded, q.Print[:], q.Choice.Request, q.Choice.Level, q.Choice.Together, appendSource(nil, from), q.turn})
}

// readQuestion reads what asked wrote.
func readQuestion(body []byte) (q *Question, claim fsm.Command, from *source, err error) {
	var asked askedQuestion
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields() // or less would be asked for than was meant
	if err := d.Decode(&asked); err != nil {
		return nil, claim, nil, err
	}
	if claim, err = fsm.DecodeCommand(asked.Claim); err != nil {
		return nil, claim, nil, err
	}
	q = &Question{RequestID: claim.RequestID, Choice: candidates.Choice{Request: asked.Request, Level: asked.Level, Together: asked.Together}, turn: asked.Turn}
	if copy(q.Print[:], asked.Print) != len(q.Print) || len(claim.Txn.Ops) == 0 {
		return nil, claim, nil, errors.New("the question is cut off")
	}
	of, ok := claim.Txn.Ops[0].(tree.Claim)
	if !ok {
		return nil, claim, nil, errors.New("the question's command is no claim")
	}
	q.Choice.Consumers = of.Consumers
	for _, op := range claim.Txn.Ops[1:] {
		switch o := op.(type) {
		case tree.SetName:
			q.Choice.Names = append(q.Choice.Names, o.Name)
		case tree.SetHold:
			q.Choice.For, q.Choice.Lease = o.For, o.Lease
		}
	}
	if !reflect.DeepEqual(q.command().Txn.Ops, claim.Txn.Ops) {
		return nil, claim, nil, errors.New("the question's command has more than this program knows")
	}
	from, err = decodeSource(asked.Source)
	return q, claim, from, err
}

// chooseThere asks the leader. One with an older program, which does not know the rules for
// machines, chooses as it always did.
func (pr *Proposer) chooseThere(ctx context.Context, leader string, q *Question, from *source) (fsm.Result, error) {
	result, err := pr.askLeader(ctx, leader, q, from)
	var refused *peer.Error
	if errors.As(err, &refused) && refused.Code == peer.CodeBadRequest && q.Choice.Request.Rules != candidates.PerClass {
		older := *q
		older.Choice.Request = q.Choice.Request.PerClass()
		return pr.askLeader(ctx, leader, &older, from)
	}
	return result, err
}

// askLeader passes a question on. A leader that does not know all that it says refuses it.
func (pr *Proposer) askLeader(ctx context.Context, leader string, q *Question, from *source) (fsm.Result, error) {
	body, err := q.asked(from)
	if err != nil {
		return fsm.Result{}, errs.New(errs.Internal, err, "the question can't be encoded")
	}
	ctx, cancel := pr.UntilReplaced(ctx, leader)
	defer cancel()
	answer, err := pr.Call(ctx, leader, peer.VerbChoose, body)
	var refused *peer.Error
	if errors.As(err, &refused) && refused.Code == peer.CodeBadRequest {
		return fsm.Result{}, errs.New(errs.NotReady, err, "the node that leads has an older program, which can't choose so")
	}
	if err != nil {
		return fsm.Result{}, retry.CallError(err)
	}
	if waiting, err := decodeWaiting(answer); waiting != nil && err == nil {
		return fsm.Result{}, waiting
	}
	results, err := decodeForwarded(answer, 1)
	if err != nil {
		return fsm.Result{}, errs.New(errs.OutcomeUnknown, err, "the leader's answer can't be read")
	}
	return results[0].result, results[0].err
}

// AnswerChoose answers VerbChoose.
func (pr *Proposer) AnswerChoose(ctx context.Context, body []byte) ([]byte, error) {
	if _, self, _ := pr.Leader(); !self {
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: "this node does not lead"}
	}
	q, claim, from, err := readQuestion(body)
	if err != nil {
		return nil, &peer.Error{Code: peer.CodeBadRequest, Message: err.Error()}
	}
	if from == nil && pr.Config.Authorize != nil {
		return nil, &peer.Error{Code: peer.CodeForbidden, Message: "the change does not say where it comes from; give every node the same settings for who may do what"}
	}
	if err := pr.authorize(from, claim); err != nil {
		return appendForwarded(nil, fsm.Result{}, err), nil
	}
	if err := pr.CommandRead(ctx, claim, nil); err != nil {
		return appendForwarded(nil, fsm.Result{}, notRead(err)), nil
	}
	result, err := pr.chooseHere(ctx, q, from)
	var waiting *stillWaiting
	if errors.As(err, &waiting) {
		return encodeWaiting(waiting)
	}
	return appendForwarded(nil, result, err), nil
}
