package api

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// maxFindAttempts limits how often a claim is retried because the leader found no capacity but this
// node, looking afterwards, did.
const maxFindAttempts = 16

// findRequest is a validated request to find resources and claim them.
type findRequest struct {
	wire.FindClaim // with the question expanded
	consumers      []tree.ConsumerClaim
	fingerprint    fsm.Question
	details        tree.Details
	dryRun         bool
	withChanges    bool
	waitUntil      time.Time
	within         []tree.UUID
	conditions     []tree.Precondition
}

// findAttempt is the outcome of one attempt to find and claim.
type findAttempt struct {
	result fsm.Result
	// choice is the search that was run. It is nil if result is that of an earlier, successful
	// request with the same ID.
	choice *candidates.Choice
	// waiting is set instead of result if the claim is still in the queue.
	waiting *cluster.Waiting
}

// findClaim finds resources that satisfy a question and claims them. The leader chooses the
// providers; this node builds the response, or the explanation of a failure, from its own state.
func (c *call) findClaim(f wire.FindClaim) (response, error) {
	req, err := c.parseFind(f)
	if err != nil {
		return response{}, err
	}
	if err := c.requireOwnClaimsSupport(); err != nil {
		return response{}, err
	}
	if err := c.recordOperator(c.r.Context()); err != nil {
		return response{}, err
	}
	for range maxFindAttempts {
		attempt, err := c.attemptFind(req)
		if err != nil {
			return response{}, err
		}
		if attempt.waiting != nil {
			return c.waitingResponse(attempt.waiting, &attempt.choice.Request)
		}
		c.setIndexHeader(attempt.result.Index)
		if attempt.result.Refused == nil {
			return c.findResponse(req, attempt.result)
		}
		if err := c.findRejection(req, attempt); err != nil {
			return response{}, err
		}
	}
	return response{}, reject(wire.CodeBusy, "", "the claim conflicted with concurrent changes %d times; try again", maxFindAttempts)
}

// parseFind validates and authorizes a request.
func (c *call) parseFind(f wire.FindClaim) (*findRequest, error) {
	req := &findRequest{FindClaim: f, waitUntil: c.s.now().Add(time.Duration(f.WaitSeconds) * time.Second)}
	var err error
	req.consumers, err = c.claimants(f)
	if err != nil {
		return nil, prefixErrorField("find", err)
	}
	if err := c.authorizeFind(f, req.consumers); err != nil {
		return nil, err
	}
	if c.action == policy.WriteOwnClaims && req.Ticket == "" {
		req.Ticket = wire.TicketNew // leave alone what is reserved for waiting claims
	}
	if f.Details != nil {
		op, rejected := parseDetails(*f.Details)
		if rejected != nil {
			return nil, prefixField("find", rejected)
		}
		req.details = op.Details
	}
	req.dryRun, err = c.boolParam(wire.ParamDryRun)
	if err != nil {
		return nil, err
	}
	req.withChanges, err = c.boolParam(wire.ParamChanges)
	if err != nil {
		return nil, err
	}
	req.fingerprint, err = fingerprintOf(f)
	if err != nil {
		return nil, err
	}
	req.Question, err = expandQuestion(f.Question)
	if err != nil {
		return nil, prefixErrorField("find.question", err)
	}
	if f.WaitSeconds < 0 || f.WaitSeconds > wire.FindClaimWaitMax {
		return nil, reject(wire.CodeInvalid, "find.wait_seconds", "a claim can wait for at most %d seconds", wire.FindClaimWaitMax)
	}
	if len(f.Within) > wire.FindClaimWithinMax {
		return nil, reject(wire.CodeInvalid, "find.within", "\"within\" can list at most %d claims", wire.FindClaimWithinMax)
	}
	var rejected *wire.Error
	req.within, rejected = parseUUIDList("find.within", f.Within)
	if rejected != nil {
		return nil, rejected
	}
	req.conditions, rejected = parseFindPreconditions(f.Preconditions, req.consumers)
	if rejected != nil {
		return nil, rejected
	}
	if req.Question.After != nil {
		return nil, reject(wire.CodeInvalid, "find.question.after", "\"after\" only simulates a change, so a claim can't use it; apply the change first")
	}
	return req, nil
}

// viewForFind returns the state in which to resolve a request. Names need the current state, as do a confined
// caller's preconditions. Without them, only the cluster's rules and the leader's state matter.
func (c *call) viewForFind(req *findRequest) (*fsm.View, error) {
	checksRights := len(req.conditions) > 0 && c.caller().Confined()
	if req.dryRun || usesNames(req.Question) || declaresJob(req.FindClaim) || checksRights {
		return c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
	}
	return c.viewForRules(tree.RulesFifth)
}

// attemptFind resolves the request's names and runs it once: as a dry run, through the wait queue,
// or directly on the leader.
func (c *call) attemptFind(req *findRequest) (findAttempt, error) {
	view, err := c.viewForFind(req)
	if err != nil {
		return findAttempt{}, err
	}
	if rejected := c.authorizePreconditions(view.Tree, req); rejected != nil && c.previousSuccess(view, req) == nil {
		return findAttempt{}, rejected
	}
	choice, err := c.restrictedChoice(view.Tree, req.FindClaim, req.consumers)
	if err != nil {
		// A retry gets its earlier result even if a name that it uses has since been removed.
		if previous := c.previousSuccess(view, req); previous != nil && !req.dryRun {
			return findAttempt{result: *previous}, nil
		}
		return findAttempt{}, prefixErrorField("find", err)
	}
	choice.Preconditions = req.conditions
	if view.Tree.Rules() >= tree.RulesFourth { // older members cannot store details
		choice.Details = req.details
	}
	if canceled := canceledJobError(view.Tree, req); canceled != nil && c.previousSuccess(view, req) == nil {
		return findAttempt{}, canceled
	}
	attempt := findAttempt{choice: choice}
	switch {
	case req.dryRun:
		attempt.result, err = c.dryRunChoice(view, choice)
	case req.WaitSeconds > 0 || req.Ticket != "":
		attempt.result, attempt.waiting, err = c.chooseInQueue(view.Tree, req, choice)
	default:
		attempt.result, err = c.s.node.Choose(c.originContext(), c.leaderQuestion(req, choice))
	}
	return attempt, err
}

// leaderQuestion returns the request in the form that is sent to the leader.
func (c *call) leaderQuestion(req *findRequest, choice *candidates.Choice) cluster.Question {
	return cluster.Question{RequestID: c.requestID, Print: req.fingerprint, Choice: *choice}
}

// previousSuccess returns the result of this request if it has already succeeded in view, or nil.
func (c *call) previousSuccess(view *fsm.View, req *findRequest) *fsm.Result {
	result, _, err := view.For(c.out.identity.User).Asked(c.requestID, req.fingerprint)
	if err != nil || result == nil || result.Refused != nil {
		return nil
	}
	return result
}

// findResponse builds the response to a successful claim or dry run.
func (c *call) findResponse(req *findRequest, result fsm.Result) (response, error) {
	resp := c.result(result)
	resp.DryRun = req.dryRun
	if req.dryRun || req.withChanges {
		c.addChanges(&resp, result)
	}
	if !req.dryRun {
		if err := c.addChosen(&resp, req.consumers, req.Question); err != nil {
			return response{}, err
		}
	}
	return response{body: resp}, nil
}

// fingerprintOf identifies a request for deduplication. It does not depend on the order of keys, on
// white space, or on the wait time and ticket, which change between retries.
func fingerprintOf(f wire.FindClaim) (fsm.Question, error) {
	f.WaitSeconds = 0
	f.Ticket = ""
	f.Details = nil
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
		return nil, reject(wire.CodeInvalid, "count", "a claim must have from 1 to %d consumers", wire.FindClaimMax)
	case f.Count == 0:
		count = max(len(f.Consumers), 1)
	case count < len(f.Consumers):
		return nil, reject(wire.CodeInvalid, "count", "count is %d, but %d consumers are listed", count, len(f.Consumers))
	}
	caller := c.caller()
	if caller.Stored() && !caller.Confined() {
		view, err := c.viewForRules(tree.RulesFifth)
		if err != nil {
			return nil, err
		}
		if view.Tree.Rules() < tree.RulesFifth { // the limits of every user would apply to an administrator
			caller = &tree.Caller{}
		}
	}
	all := make([]tree.ConsumerClaim, count)
	for i := range all {
		claim := tree.ConsumerClaim{Project: f.Project, User: f.User, Type: f.Type}
		if i < len(f.Consumers) {
			var rejected *wire.Error
			claim.Consumer, rejected = parseUUID(fmt.Sprintf("consumers[%d]", i), f.Consumers[i])
			if rejected != nil {
				return nil, rejected
			}
		} else {
			claim.Consumer = uuidSource{requestID: c.requestID}.derive("consumer %d", i)
		}
		caller.SetOwner(&claim)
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
		return nil, reject(wire.CodeInvalid, "together", "\"spread\" and \"together\" can't be combined")
	}
	request, err := requestOf(s, f.Question)
	if err != nil {
		return nil, prefixErrorField("question", err)
	}
	end, rejected := holdEnd(f.ForSeconds, f.LeaseSeconds)
	if rejected != nil {
		return nil, rejected
	}
	switch {
	case f.GraceSeconds < 0 || f.GraceSeconds > wire.ForSecondsMax:
		return nil, reject(wire.CodeInvalid, "grace_seconds", "the grace period is %d seconds; it must be from 0 to 10 years", f.GraceSeconds)
	case f.GraceSeconds != 0 && end.Lease == 0:
		return nil, reject(wire.CodeInvalid, "grace_seconds", "a grace period can be set only together with lease_seconds")
	case s.Rules() < tree.RulesFifth && declaresJob(f):
		return nil, reject(wire.CodeInvalid, "lease_seconds",
			"for_seconds, grace_seconds and \"within\" can be used with a lease only after all members of the cluster are upgraded")
	}
	choice := &candidates.Choice{
		Request: *request, Level: f.Spread, Consumers: consumers, Names: consumerNames(f.Name, len(consumers)), For: end.For, Lease: end.Lease,
		Terms: tree.HoldTerms{Grace: uint32(f.GraceSeconds)},
	}
	if f.Together != "" {
		choice.Level, choice.Together = f.Together, true
	}
	return choice, nil
}

// declaresJob reports whether a claim has fields that need tree.RulesFifth.
func declaresJob(f wire.FindClaim) bool {
	leasedWithDuration := f.ForSeconds != 0 && f.LeaseSeconds != 0
	return leasedWithDuration || f.GraceSeconds != 0 || len(f.Within) > 0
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
	return c.dryRun(tree.Txn{Preconditions: choice.Preconditions, Ops: choice.Ops(claim, 0)})
}

// addChosen adds each consumer's allocations to resp.
func (c *call) addChosen(resp *wire.Result, claimants []tree.ConsumerClaim, q wire.Question) error {
	view, err := c.s.node.Read(c.r.Context(), cluster.Session, resp.Index)
	if err != nil {
		// The claim was made; a retry with the same request ID returns the details.
		return reject(wire.CodeOutcomeUnknown, "", "the claim was made at index %d, but this node has not caught up and cannot show it yet; retry with the same request id", resp.Index)
	}
	for _, claim := range claimants {
		chosen := wire.Chosen{Consumer: claim.Consumer.String(), Name: view.Tree.NameOf(tree.OfConsumer, claim.Consumer), Allocations: []wire.ChosenAllocation{}}
		if consumer, ok := view.Tree.FindConsumer(claim.Consumer); ok {
			if end, ends := consumer.Hold(); ends {
				chosen.Fence, chosen.Backfill = end.Fence, end.Backfill
				if latest := consumer.LatestStop(); latest != 0 {
					chosen.ForSeconds = max(1, int64(timeOf(latest).Sub(timeOf(c.s.node.Now())).Round(time.Second)/time.Second))
				}
			}
			if end, _ := consumer.Hold(); end.Lease != 0 && len(claimants) == 1 {
				resp.Claim = c.describeGranted(view, consumer, q.Below)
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

// describeGranted describes a new claim as getHold would, so that its holder needs no further request.
// It returns nil if below no longer exists.
func (c *call) describeGranted(view *fsm.View, consumer tree.Consumer, below string) *wire.HoldAnswer {
	include := anyProvider
	if below != "" {
		top, ok := view.Tree.Find(tree.ParseRef(below))
		if !ok {
			return nil
		}
		include = top.Area().Has
	}
	return new(c.describeHold(view, consumer, include))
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
