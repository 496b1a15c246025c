package api

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/unmet"
	"github.com/treenode/treenode/transport/wire"
)

// choicesMax is how often a question is answered anew because there was no room for the
// leader, and is room for this node.
const choicesMax = 16

// findClaim claims what a question asks for. The leader chooses; this node tells what came
// of it, by its own copy of the state.
func (c *call) findClaim(f wire.FindClaim) (answer, error) {
	who, err := c.claimants(f)
	if err != nil {
		return answer{}, below("find", err)
	}
	if err := c.allowedToFind(f, who); err != nil {
		return answer{}, err
	}
	dry, err := c.flag(wire.ParamDryRun)
	if err != nil {
		return answer{}, err
	}
	changes, err := c.flag(wire.ParamChanges)
	if err != nil {
		return answer{}, err
	}
	until := c.s.now().Add(time.Duration(f.WaitSeconds) * time.Second)
	print, err := printOf(f)
	if err != nil {
		return answer{}, err
	}
	if f.Question, err = wholeQuestion(f.Question); err != nil {
		return answer{}, below("find.question", err)
	}
	if f.WaitSeconds < 0 || f.WaitSeconds > wire.FindClaimWaitMax {
		return answer{}, reject(wire.CodeInvalid, "find.wait_seconds", "a claim waits up to %d seconds", wire.FindClaimWaitMax)
	}
	if f.Question.After != nil {
		return answer{}, reject(wire.CodeInvalid, "find.question.after", "what is claimed has to be there: make the change first")
	}
	for range choicesMax {
		// Names have to mean what they mean now. Where there are none, the leader's state is
		// the only one that counts.
		level := cluster.Stale
		if dry || namesSomething(f.Question) {
			level = cluster.Linearizable
		}
		view, err := c.s.node.Read(c.r.Context(), level, 0)
		if err != nil {
			return answer{}, err
		}
		var result fsm.Result
		choice, err := c.restrictedChoice(view.Tree, f, who)
		switch {
		case err != nil:
			// What it names may have gone since it was answered.
			answered, _, unread := view.Asked(c.requestID, print)
			if dry || unread != nil || answered == nil || answered.Refused != nil {
				return answer{}, below("find", err)
			}
			result, err = *answered, nil
		case dry:
			result, err = c.tryChoice(view, choice)
		case f.WaitSeconds > 0 || f.Ticket != "":
			var waiting *cluster.Waiting
			result, waiting, err = c.s.node.ChooseInTurn(c.from(), cluster.Question{RequestID: c.requestID, Print: print, Choice: *choice}, turnOf(f, until.Sub(c.s.now())))
			if waiting != nil && (c.s.now().Before(until) || c.needsLastRequest(f, print, choice, waiting)) {
				return c.waitingResponse(waiting)
			}
			if waiting != nil {
				result, err = c.endWait(f, print, choice, waiting)
			}
		default:
			result, err = c.s.node.Choose(c.from(), cluster.Question{RequestID: c.requestID, Print: print, Choice: *choice})
		}
		if err != nil {
			return answer{}, err
		}
		c.showIndex(result.Index)
		if result.Refused == nil {
			told := c.result(result)
			if told.DryRun = dry; dry || changes {
				c.tellChanges(&told, result)
			}
			if !dry {
				err = c.tellChosen(&told, who, f.Question)
			}
			return answer{body: told}, err
		}
		if refused := fromTree(result.Refused); c.aboutRequestID(refused) || refused.Code == wire.CodeClusterGivenUp {
			return answer{}, refused
		}
		if err := c.whyNot(f, print, choice); err != nil {
			return answer{}, err
		}
		// There is room by now.
	}
	return answer{}, reject(wire.CodeBusy, "", "other changes were faster %d times", choicesMax)
}

// below is within for any error.
func below(path string, err error) error {
	var told *wire.Error
	if errors.As(err, &told) {
		return within(path, told)
	}
	return err
}

// printOf is the fingerprint of a question: the same JSON has the same, whatever its order
// and spaces.
// How long it waits is no part of it.
func printOf(f wire.FindClaim) (fsm.Question, error) {
	f.WaitSeconds, f.Ticket = 0, ""
	text, err := json.Marshal(f)
	return sha256.Sum256(text), err
}

// namesSomething reports whether a question names providers or aggregates.
func namesSomething(q wire.Question) bool {
	for _, g := range q.Groups {
		if g.InTree != "" || g.Aggregates != nil || g.AnyAggregates != nil || g.NotAggregates != nil {
			return true
		}
	}
	return q.Below != ""
}

// claimants are those who get something.
func (c *call) claimants(f wire.FindClaim) ([]tree.ConsumerClaim, error) {
	count := int(f.Count)
	switch {
	case f.Count < 0 || f.Count > wire.FindClaimMax || len(f.Consumers) > wire.FindClaimMax:
		return nil, reject(wire.CodeInvalid, "count", "there must be from 1 to %d consumers", wire.FindClaimMax)
	case f.Count == 0:
		count = max(len(f.Consumers), 1)
	case count < len(f.Consumers):
		return nil, reject(wire.CodeInvalid, "count", "count is %d, but there are %d consumers", count, len(f.Consumers))
	}
	all := make([]tree.ConsumerClaim, count)
	for i := range all {
		who := tree.ConsumerClaim{Project: f.Project, User: f.User, Type: f.Type}
		if i < len(f.Consumers) {
			var refused *wire.Error
			if who.Consumer, refused = parseUUID(fmt.Sprintf("consumers[%d]", i), f.Consumers[i]); refused != nil {
				return nil, refused
			}
		} else {
			who.Consumer = spot{request: c.requestID}.derive("consumer %d", i)
		}
		if c.action == policy.WriteHolds {
			own(c.out.identity, &who)
		}
		all[i] = who
	}
	return all, nil
}

// namesFor are the names of so many consumers that are to be called so.
func namesFor(name string, count int) []string {
	switch {
	case name == "":
		return nil
	case count == 1:
		return []string{name}
	}
	all := make([]string, count)
	for i := range all {
		all[i] = fmt.Sprintf("%s-%d", name, i+1)
	}
	return all
}

// choiceOf looks up what a question names.
func choiceOf(s *tree.State, f wire.FindClaim, who []tree.ConsumerClaim) (*candidates.Choice, error) {
	if f.Spread != "" && f.Together != "" {
		return nil, reject(wire.CodeInvalid, "together", "spread and together can't both be wanted")
	}
	request, err := requestOf(s, f.Question)
	if err != nil {
		return nil, below("question", err)
	}
	end, refused := endOf(f.ForSeconds, f.LeaseSeconds)
	if refused != nil {
		return nil, refused
	}
	made := &candidates.Choice{
		Request: *request, Level: f.Spread, Consumers: who, Names: namesFor(f.Name, len(who)), For: end.For, Lease: end.Lease,
	}
	if f.Together != "" {
		made.Level, made.Together = f.Together, true
	}
	return made, nil
}

// tryChoice is a dry run.
func (c *call) tryChoice(view *fsm.View, choice *candidates.Choice) (fsm.Result, error) {
	end, err := c.beginSearch()
	if err != nil {
		return fsm.Result{}, err
	}
	claim, _, err := candidates.Choose(view.Tree, c.s.node.Now(), choice)
	end()
	if err != nil {
		return fsm.Result{Index: view.Index, Refused: &tree.Error{Code: tree.CodeCapacityExceeded, Op: -1}}, nil // whyNot tells
	}
	return c.try(tree.Txn{Ops: choice.Ops(claim, 0)})
}

// tellChosen adds what the consumers have got.
func (c *call) tellChosen(told *wire.Result, claimants []tree.ConsumerClaim, q wire.Question) error {
	view, err := c.s.node.Read(c.r.Context(), cluster.Session, told.Index)
	if err != nil {
		// It is done, and a repetition tells the rest.
		return reject(wire.CodeOutcomeUnknown, "", "the claim was made at index %d, which this node has not applied yet", told.Index)
	}
	for _, who := range claimants {
		one := wire.Chosen{Consumer: who.Consumer.String(), Name: view.Tree.NameOf(tree.OfConsumer, who.Consumer), Allocations: []wire.ChosenAllocation{}}
		if held, ok := view.Tree.FindConsumer(who.Consumer); ok {
			if end, ends := held.Hold(); ends {
				one.Fence = end.Fence
			}
			var of []tree.Provider
			one.Allocations = showChosen(held)
			for _, a := range held.Allocations() {
				of = append(of, a.Provider)
			}
			if rules, in := rulesOf(q); rules != candidates.PerClass && (in == "" || in == candidates.Machine) {
				one.Apart = showApart(candidates.ApartOf(view.Tree, of))
			}
		}
		told.Chosen = append(told.Chosen, one)
	}
	return nil
}

// showChosen is what a consumer has got.
func showChosen(held tree.Consumer) []wire.ChosenAllocation {
	all := []wire.ChosenAllocation{}
	for _, a := range held.Allocations() {
		on := a.Provider.UUID().String()
		if n := len(all); n == 0 || all[n-1].Provider != on {
			all = append(all, wire.ChosenAllocation{Provider: on, Name: a.Provider.Name(), Resources: map[string]int64{}})
		}
		all[len(all)-1].Resources[a.Class] = a.Amount
	}
	return all
}

// whyNot tells why there is no choice, as an error. It is nil where there is one by now.
func (c *call) whyNot(f wire.FindClaim, print fsm.Question, choice *candidates.Choice) error {
	view, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
	if err != nil {
		return err
	}
	if answered, _, err := view.Asked(c.requestID, print); err == nil && answered != nil && answered.Refused == nil {
		return nil // the same request has come by another node, and has found room since
	}
	end, err := c.beginSearch()
	if err != nil {
		return err
	}
	defer end()
	_, _, err = candidates.Choose(view.Tree, c.s.node.Now(), choice)
	var noRoom *candidates.NoRoom
	var senselessOne *candidates.Error
	var refused *tree.Error
	switch {
	case err == nil:
		return c.r.Context().Err()
	case errors.Is(err, candidates.ErrTooHard):
		return reject(wire.CodeDeadline, "", "the search was given up: there was too much to look at")
	case errors.As(err, &noRoom):
	case errors.As(err, &senselessOne):
		return c.senselessChoice(view.Tree, choice, senselessOne)
	case errors.As(err, &refused):
		told := fromTree(refused)
		c.tellHolders(told)
		told.Field, told.Op = "find", nil
		if refused.Field == "name" {
			told.Field = "find.name"
		}
		return told
	default:
		return err
	}
	wanted := len(choice.Consumers)
	told := reject(wire.CodeNothingFits, "find", "there is room for %d of %d", noRoom.Chosen, wanted)
	if choice.Level != "" {
		told.Message += fmt.Sprintf(" below providers with the trait %s", excerpt(choice.Level))
		if choice.Together {
			told.Message = fmt.Sprintf("no provider with the trait %s has room for %d below it, the most is %d", excerpt(choice.Level), wanted, noRoom.Chosen)
		}
	}
	if told.Explanation, err = unmet.Explain(noRoom.State, &noRoom.Request, c.details(view.Tree)); err != nil {
		return err
	}
	told.Explanation.State = stateOf(view)
	if noRoom.Request.Below != choice.Request.Below {
		told.Explanation.Elsewhere = 0 // nobody asked for the provider that it is about
	}
	return told
}

// senselessChoice puts an error of the search in the words of the request.
func (c *call) senselessChoice(s *tree.State, choice *candidates.Choice, e *candidates.Error) error {
	if e.Code == candidates.CodeConsumerExists {
		told := reject(wire.CodeConflict, "find."+e.Field, "%s; release them first", e.Message)
		told.Consumer = e.Value
		return told
	}
	err := senseless(s, &choice.Request, e)
	if e.Field != "spread" && e.Field != "together" {
		err = below("question", err)
	}
	return below("find", err)
}
