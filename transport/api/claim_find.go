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

// maxFindAttempts limits how often a claim is retried because the leader found no capacity but this
// node, looking afterwards, did.
const maxFindAttempts = 16

// findClaim claims what a question asks for. The leader chooses; this node tells what came
// of it, by its own copy of the state.
func (c *call) findClaim(f wire.FindClaim) (response, error) {
	consumers, err := c.claimants(f)
	if err != nil {
		return response{}, prefixErrorField("find", err)
	}
	if err := c.authorizeFind(f, consumers); err != nil {
		return response{}, err
	}
	dryRun, err := c.boolParam(wire.ParamDryRun)
	if err != nil {
		return response{}, err
	}
	changes, err := c.boolParam(wire.ParamChanges)
	if err != nil {
		return response{}, err
	}
	until := c.s.now().Add(time.Duration(f.WaitSeconds) * time.Second)
	fingerprint, err := fingerprintOf(f)
	if err != nil {
		return response{}, err
	}
	if f.Question, err = expandQuestion(f.Question); err != nil {
		return response{}, prefixErrorField("find.question", err)
	}
	if f.WaitSeconds < 0 || f.WaitSeconds > wire.FindClaimWaitMax {
		return response{}, reject(wire.CodeInvalid, "find.wait_seconds", "a claim waits up to %d seconds", wire.FindClaimWaitMax)
	}
	if f.Question.After != nil {
		return response{}, reject(wire.CodeInvalid, "find.question.after", "what is claimed has to be there: make the change first")
	}
	for range maxFindAttempts {
		// Names have to mean what they mean now. Where there are none, the leader's state is
		// the only one that counts.
		level := cluster.Stale
		if dryRun || usesNames(f.Question) {
			level = cluster.Linearizable
		}
		view, err := c.s.node.Read(c.r.Context(), level, 0)
		if err != nil {
			return response{}, err
		}
		var result fsm.Result
		choice, err := c.restrictedChoice(view.Tree, f, consumers)
		switch {
		case err != nil:
			// What it names may have gone since it was answered.
			previous, _, unread := view.Asked(c.requestID, fingerprint)
			if dryRun || unread != nil || previous == nil || previous.Refused != nil {
				return response{}, prefixErrorField("find", err)
			}
			result, err = *previous, nil
		case dryRun:
			result, err = c.dryRunChoice(view, choice)
		case f.WaitSeconds > 0 || f.Ticket != "":
			var waiting *cluster.Waiting
			result, waiting, err = c.s.node.ChooseInTurn(c.originContext(), cluster.Question{RequestID: c.requestID, Print: fingerprint, Choice: *choice}, turnOf(f, until.Sub(c.s.now())))
			if waiting != nil && (c.s.now().Before(until) || c.needsLastRequest(f, fingerprint, choice, waiting)) {
				return c.waitingResponse(waiting)
			}
			if waiting != nil {
				result, err = c.endWait(f, fingerprint, choice, waiting)
			}
		default:
			result, err = c.s.node.Choose(c.originContext(), cluster.Question{RequestID: c.requestID, Print: fingerprint, Choice: *choice})
		}
		if err != nil {
			return response{}, err
		}
		c.setIndexHeader(result.Index)
		if result.Refused == nil {
			resp := c.result(result)
			if resp.DryRun = dryRun; dryRun || changes {
				c.addChanges(&resp, result)
			}
			if !dryRun {
				err = c.addChosen(&resp, consumers, f.Question)
			}
			return response{body: resp}, err
		}
		if rejected := fromTree(result.Refused); c.markRequestIDError(rejected) || rejected.Code == wire.CodeClusterGivenUp {
			return response{}, rejected
		}
		if err := c.explainNoChoice(f, fingerprint, choice); err != nil {
			return response{}, err
		}
		// There is room by now.
	}
	return response{}, reject(wire.CodeBusy, "", "other changes were faster %d times", maxFindAttempts)
}

// prefixErrorField is prefixField for any error. Errors without a field are returned unchanged.
func prefixErrorField(path string, err error) error {
	var apiErr *wire.Error
	if errors.As(err, &apiErr) {
		return prefixField(path, apiErr)
	}
	return err
}

// fingerprintOf identifies a request for deduplication. It does not depend on the order of keys, on
// white space, or on the wait time and ticket, which change between retries.
func fingerprintOf(f wire.FindClaim) (fsm.Question, error) {
	f.WaitSeconds, f.Ticket = 0, ""
	text, err := json.Marshal(f)
	return sha256.Sum256(text), err
}

// usesNames reports whether a question names providers or aggregates.
func usesNames(q wire.Question) bool {
	for _, g := range q.Groups {
		if g.InTree != "" || g.Aggregates != nil || g.AnyAggregates != nil || g.NotAggregates != nil {
			return true
		}
	}
	return q.Below != ""
}

// claimants returns the consumers to claim for. UUIDs that the request omits are derived from the
// request ID.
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
		claim := tree.ConsumerClaim{Project: f.Project, User: f.User, Type: f.Type}
		if i < len(f.Consumers) {
			var rejected *wire.Error
			if claim.Consumer, rejected = parseUUID(fmt.Sprintf("consumers[%d]", i), f.Consumers[i]); rejected != nil {
				return nil, rejected
			}
		} else {
			claim.Consumer = uuidSource{requestID: c.requestID}.derive("consumer %d", i)
		}
		if c.action == policy.WriteHolds {
			setDefaultOwner(c.out.identity, &claim)
		}
		all[i] = claim
	}
	return all, nil
}

// consumerNames returns the names of count consumers: name itself for one, and name-1, name-2 and so on
// for several.
func consumerNames(name string, count int) []string {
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

// choiceOf resolves the names in f against s and returns the search for the leader to run.
func choiceOf(s *tree.State, f wire.FindClaim, consumers []tree.ConsumerClaim) (*candidates.Choice, error) {
	if f.Spread != "" && f.Together != "" {
		return nil, reject(wire.CodeInvalid, "together", "spread and together can't both be wanted")
	}
	request, err := requestOf(s, f.Question)
	if err != nil {
		return nil, prefixErrorField("question", err)
	}
	end, rejected := findClaimEnd(f.ForSeconds, f.LeaseSeconds)
	if rejected != nil {
		return nil, rejected
	}
	choice := &candidates.Choice{
		Request: *request, Level: f.Spread, Consumers: consumers, Names: consumerNames(f.Name, len(consumers)), For: end.For, Lease: end.Lease,
	}
	if f.Together != "" {
		choice.Level, choice.Together = f.Together, true
	}
	return choice, nil
}

// dryRunChoice runs the search and the claim locally, without proposing anything.
func (c *call) dryRunChoice(view *fsm.View, choice *candidates.Choice) (fsm.Result, error) {
	release, err := c.acquireSearchSlot()
	if err != nil {
		return fsm.Result{}, err
	}
	claim, _, err := candidates.Choose(view.Tree, c.s.node.Now(), choice)
	release()
	if err != nil {
		return fsm.Result{Index: view.Index, Refused: &tree.Error{Code: tree.CodeCapacityExceeded, Op: -1}}, nil // the caller explains why
	}
	return c.dryRun(tree.Txn{Ops: choice.Ops(claim, 0)})
}

// addChosen adds each consumer's allocations to resp.
func (c *call) addChosen(resp *wire.Result, claimants []tree.ConsumerClaim, q wire.Question) error {
	view, err := c.s.node.Read(c.r.Context(), cluster.Session, resp.Index)
	if err != nil {
		// The claim was made; a retry with the same request ID returns the details.
		return reject(wire.CodeOutcomeUnknown, "", "the claim was made at index %d, which this node has not applied yet", resp.Index)
	}
	for _, claim := range claimants {
		chosen := wire.Chosen{Consumer: claim.Consumer.String(), Name: view.Tree.NameOf(tree.OfConsumer, claim.Consumer), Allocations: []wire.ChosenAllocation{}}
		if consumer, ok := view.Tree.FindConsumer(claim.Consumer); ok {
			if end, ends := consumer.Hold(); ends {
				chosen.Fence = end.Fence
			}
			var providers []tree.Provider
			chosen.Allocations = showChosen(consumer)
			for _, a := range consumer.Allocations() {
				providers = append(providers, a.Provider)
			}
			if rules, in := rulesOf(q); rules != candidates.PerClass && (in == "" || in == candidates.Machine) {
				chosen.Apart = showApart(candidates.ApartOf(view.Tree, providers))
			}
		}
		resp.Chosen = append(resp.Chosen, chosen)
	}
	return nil
}

// showChosen returns a consumer's allocations, grouped by provider.
func showChosen(consumer tree.Consumer) []wire.ChosenAllocation {
	all := []wire.ChosenAllocation{}
	for _, a := range consumer.Allocations() {
		id := a.Provider.UUID().String()
		if n := len(all); n == 0 || all[n-1].Provider != id {
			all = append(all, wire.ChosenAllocation{Provider: id, Name: a.Provider.Name(), Resources: map[string]int64{}})
		}
		all[len(all)-1].Resources[a.Class] = a.Amount
	}
	return all
}

// explainNoChoice repeats the search on the current state and returns an error that explains why it
// fails. It returns nil if the claim would now succeed.
func (c *call) explainNoChoice(f wire.FindClaim, fingerprint fsm.Question, choice *candidates.Choice) error {
	view, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
	if err != nil {
		return err
	}
	if previous, _, err := view.Asked(c.requestID, fingerprint); err == nil && previous != nil && previous.Refused == nil {
		return nil // a duplicate of the request has succeeded through another node
	}
	release, err := c.acquireSearchSlot()
	if err != nil {
		return err
	}
	defer release()
	_, _, err = candidates.Choose(view.Tree, c.s.node.Now(), choice)
	var noRoom *candidates.NoRoom
	var invalid *candidates.Error
	var rejected *tree.Error
	switch {
	case err == nil:
		return c.r.Context().Err()
	case errors.Is(err, candidates.ErrTooHard):
		return reject(wire.CodeDeadline, "", "the search was given up: there was too much to look at")
	case errors.As(err, &noRoom):
	case errors.As(err, &invalid):
		return c.invalidChoiceError(view.Tree, choice, invalid)
	case errors.As(err, &rejected):
		apiErr := fromTree(rejected)
		c.addLimitHolders(apiErr)
		apiErr.Field, apiErr.Op = "find", nil
		if rejected.Field == "name" {
			apiErr.Field = "find.name"
		}
		return apiErr
	default:
		return err
	}
	count := len(choice.Consumers)
	apiErr := reject(wire.CodeNothingFits, "find", "there is room for %d of %d", noRoom.Chosen, count)
	if choice.Level != "" {
		apiErr.Message += fmt.Sprintf(" below providers with the trait %s", excerpt(choice.Level))
		if choice.Together {
			apiErr.Message = fmt.Sprintf("no provider with the trait %s has room for %d below it, the most is %d", excerpt(choice.Level), count, noRoom.Chosen)
		}
	}
	if apiErr.Explanation, err = unmet.Explain(noRoom.State, &noRoom.Request, c.explanationDetails(view.Tree)); err != nil {
		return err
	}
	apiErr.Explanation.State = stateOf(view)
	if noRoom.Request.Below != choice.Request.Below {
		apiErr.Explanation.Elsewhere = 0 // the caller did not ask for that subtree
	}
	return apiErr
}

// invalidChoiceError converts a search error to an API error with the request's field paths.
func (c *call) invalidChoiceError(s *tree.State, choice *candidates.Choice, e *candidates.Error) error {
	if e.Code == candidates.CodeConsumerExists {
		apiErr := reject(wire.CodeConflict, "find."+e.Field, "%s; release them first", e.Message)
		apiErr.Consumer = e.Value
		return apiErr
	}
	err := invalidSearchError(s, &choice.Request, e)
	if e.Field != "spread" && e.Field != "together" {
		err = prefixErrorField("question", err)
	}
	return prefixErrorField("find", err)
}
