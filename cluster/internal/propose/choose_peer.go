package propose

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"reflect"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/retry"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// This file has the peer protocol by which a follower passes a question to the leader.

// chooseMessage is the JSON body of a peer.VerbChoose request. The response has the format of a
// peer.VerbOrigins response with one command.
type chooseMessage struct {
	// Claim is the encoded SchedulingRequest.command. A leader rejects it if it contains anything unknown.
	Claim    []byte             `json:"Claim"`
	Print    []byte             `json:"Print"`
	Request  candidates.Request `json:"Request"`
	Level    string             `json:"Level,omitzero"`
	Together bool               `json:"Together,omitzero"`
	Source   []byte             `json:"Source"` // encoded by appendSource
	Turn     *waitParams        `json:"Turn,omitzero"`
	// Guards is how many of Claim's preconditions are the caller's. A leader that would drop them does not
	// know this field, and so rejects the request.
	Guards int                   `json:"Guards,omitzero"`
	Amend  *candidates.Amendment `json:"Amend,omitzero"`
}

// command returns the question's command without any allocations. The command that is finally proposed
// has the same operations and preconditions, plus the caller's restriction.
func (q *SchedulingRequest) command() fsm.Command {
	return fsm.Command{RequestID: q.RequestID, Txn: txnOf(&q.Choice, tree.Claim{Consumers: q.Choice.Consumers}, 0)}
}

func (q *SchedulingRequest) marshal(from *source) ([]byte, error) {
	claim := q.command()
	encoded, err := claim.Encode()
	if err != nil {
		return nil, err
	}
	return json.Marshal(chooseMessage{encoded, q.Fingerprint[:], q.Choice.Request, q.Choice.Level, q.Choice.Together, appendSource(nil, from), q.wait, len(q.Choice.Preconditions), q.Choice.Amend})
}

// unmarshalQuestion decodes the output of SchedulingRequest.marshal.
func unmarshalQuestion(body []byte) (q *SchedulingRequest, claim fsm.Command, from *source, err error) {
	var msg chooseMessage
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields() // ignoring a field would silently drop a constraint
	if err := d.Decode(&msg); err != nil {
		return nil, claim, nil, err
	}
	if claim, err = fsm.DecodeCommand(msg.Claim); err != nil {
		return nil, claim, nil, err
	}
	q = &SchedulingRequest{RequestID: claim.RequestID, Choice: candidates.Choice{Request: msg.Request, Level: msg.Level, Together: msg.Together, Amend: msg.Amend}, wait: msg.Turn}
	if copy(q.Fingerprint[:], msg.Print) != len(q.Fingerprint) || len(claim.Txn.Ops) == 0 {
		return nil, claim, nil, errors.New("the claim that another node forwarded is truncated")
	}
	claimOp, ok := claim.Txn.Ops[0].(tree.Claim)
	if !ok {
		return nil, claim, nil, errors.New("another node forwarded a search whose command is not a claim")
	}
	q.Choice.Consumers = claimOp.Consumers
	if msg.Amend != nil && (len(claimOp.Consumers) != 1 || msg.Turn != nil) {
		return nil, claim, nil, errors.New("another node forwarded an amendment that waits, or is not for one consumer")
	}
	if msg.Guards > len(claim.Txn.Preconditions) {
		return nil, claim, nil, errors.New("the claim that another node forwarded lacks some of its preconditions")
	}
	if msg.Guards > 0 {
		q.Choice.Preconditions = claim.Txn.Preconditions[:msg.Guards]
	}
	for _, op := range claim.Txn.Ops[1:] {
		switch o := op.(type) {
		case tree.SetName:
			q.Choice.Names = append(q.Choice.Names, o.Name)
		case tree.SetHold:
			q.Choice.For, q.Choice.Lease = o.For, o.Lease
		case tree.SetHoldTerms:
			q.Choice.Terms = o.HoldTerms
		case tree.SetDetails:
			q.Choice.Details = o.Details
		}
	}
	if !reflect.DeepEqual(q.command().Txn.Ops, claim.Txn.Ops) {
		return nil, claim, nil, errors.New("the claim that another node forwarded has operations that this version does not support")
	}
	from, err = decodeSource(msg.Source)
	q.User = from.user()
	if msg.Amend != nil && from != nil {
		msg.Amend.Caller = from.logged.Caller()
	}
	return q, claim, from, err
}

// forwardQuestion sends q to the leader, which rejects it if it uses an unknown feature.
func (pr *Proposer) forwardQuestion(ctx context.Context, leader string, q *SchedulingRequest, from *source) (fsm.Result, error) {
	body, err := q.marshal(from)
	if err != nil {
		return fsm.Result{}, errs.New(errs.Internal, err, "cannot encode the claim to forward it to the leader")
	}
	ctx, cancel := pr.UntilReplaced(ctx, leader)
	defer cancel()
	resp, err := pr.Call(ctx, leader, peer.VerbChoose, body)
	if peerErr, ok := errors.AsType[*peer.Error](err); ok && peerErr.Code == peer.CodeBadRequest {
		return fsm.Result{}, errs.New(errs.NotReady, err, "the leader runs an older version that does not support this request; upgrade it first")
	}
	if err != nil {
		return fsm.Result{}, retry.CallError(err)
	}
	if waiting, err := decodeWaiting(resp); waiting != nil && err == nil {
		return fsm.Result{}, waiting
	}
	results, err := decodeResults(resp, 1)
	if err != nil {
		return fsm.Result{}, errs.New(errs.OutcomeUnknown, err, "cannot decode the leader's response")
	}
	return results[0].result, results[0].err
}

// HandleChoose handles a peer.VerbChoose request.
func (pr *Proposer) HandleChoose(ctx context.Context, body []byte) ([]byte, error) {
	if _, self, _ := pr.Leader(); !self || !pr.View().HasSupportedRules() {
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: "this node is not the leader"}
	}
	q, claim, from, err := unmarshalQuestion(body)
	if err != nil {
		return nil, &peer.Error{Code: peer.CodeBadRequest, Message: err.Error()}
	}
	if from == nil && pr.Config.Authorize != nil {
		return nil, unidentifiedError()
	}
	if err := pr.authorize(from, claim); err != nil {
		return appendResult(nil, fsm.Result{}, err), nil
	}
	if err := pr.EnsureReadable(ctx, claim); err != nil {
		return appendResult(nil, fsm.Result{}, unsupportedError(err)), nil
	}
	result, err := pr.chooseAsLeader(ctx, q, from)
	if waiting, ok := errors.AsType[*stillWaiting](err); ok {
		return encodeWaiting(waiting)
	}
	return appendResult(nil, result, err), nil
}
