package propose

import (
	"errors"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// Question is a claim that does not say where: the leader chooses the places.
type Question struct {
	// RequestID makes it happen once, as that of a command does.
	RequestID tree.UUID
	// Print is the fingerprint of what the caller asked: another one under the same
	// request id is refused.
	Print fsm.Question
	// Choice is what to look for. Names are looked up already.
	Choice candidates.Choice

	turn *turn // nil where it does not wait for one
}

// Chosen is what a question leads to on one state.
type Chosen struct {
	// Answer is what there is to say without a change: the answer that the request id has
	// got before, or a refusal. It is nil where Command is to be executed.
	Answer  *fsm.Result
	Command fsm.Command
	// State has the choice.
	State *tree.State
}

// On looks for the answer in what a view remembers, and else chooses on a state, which is
// the view's or a later one. steps bounds the search, if it is not 0. The error is
// candidates.ErrTooHard, or of a bug. The chooser is that of the questions before.
func (q *Question) On(v *fsm.View, s *tree.State, at tree.Time, steps int, by *candidates.Chooser) (Chosen, error) {
	answer, id, err := v.Asked(q.RequestID, q.Print)
	if answer != nil || err != nil {
		return Chosen{Answer: answer}, err
	}
	if rejected := v.TooEarly(id, at); rejected != nil {
		return Chosen{Answer: &fsm.Result{Index: v.Index, Revision: v.Tree.Revision(), Refused: rejected}}, nil
	}
	c := q.Choice
	if most := c.Request.MaxSteps; steps > 0 && (most == 0 || most > steps) {
		c.Request.MaxSteps = steps
	}
	claim, next, err := by.Choose(s, at, &c)
	if err == nil {
		return Chosen{Command: fsm.Command{RequestID: id, Txn: q.txn(claim)}, State: next}, nil
	}
	refused := &tree.Error{Code: tree.CodeInvalid, Op: -1, Message: err.Error()}
	var senseless *candidates.Error
	var noRoom *candidates.NoRoom
	switch {
	case errors.As(err, &noRoom):
		refused.Code = tree.CodeCapacityExceeded
	case errors.As(err, &refused), errors.As(err, &senseless):
	default:
		return Chosen{}, err
	}
	return Chosen{Answer: &fsm.Result{Index: v.Index, Revision: v.Tree.Revision(), Refused: refused}}, nil
}

// txn is what claims for new consumers.
func (q *Question) txn(claim tree.Claim) tree.Txn {
	txn := tree.Txn{Ops: q.Choice.Ops(claim, 0)}
	for i := range claim.Consumers {
		txn.Preconditions = append(txn.Preconditions, tree.Precondition{Kind: tree.ConsumerAbsent, Consumer: claim.Consumers[i].Consumer})
	}
	return txn
}

// Note is the command that goes into the same entry as a choice, which is encoded; nil
// where the choice needs none.
func (q *Question) Note(c *Chosen, encoded []byte) []byte {
	if c.Command.RequestID != q.RequestID {
		return nil
	}
	return q.Print.Note(q.RequestID, encoded)
}

// Overtaken reports whether a choice was refused because the state had changed: it is to be
// made again. Where that can't help, because a consumer's name is taken now, Question.On says
// so before it searches.
//
// That the project would have too much is final: nobody else's change makes room for it.
func Overtaken(r *fsm.Result) bool {
	return r.Refused != nil && r.Refused.Code != tree.CodeGivenUp && r.Refused.Code != tree.CodeLimitExceeded
}
