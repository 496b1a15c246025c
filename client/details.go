package client

import (
	"context"
	"errors"
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

// SetDetails replaces the details of a consumer, given by UUID. To record details with a new claim, set
// ConsumerClaim.Details or FindClaim.Details instead.
func (c *Client) SetDetails(ctx context.Context, consumer string, details wire.ConsumerDetails) (wire.Result, error) {
	return c.Txn(ctx, wire.Txn{Ops: []wire.Op{{SetDetails: &wire.SetDetails{Consumer: consumer, Details: details}}}})
}

// retryWithoutDetails repeats a write without the details of its claims, if err says that a node of an
// older version does not know them. It keeps the request ID: while such a node is a member, the others
// drop the details too, so both requests are the same command.
func (c *Client) retryWithoutDetails(ctx context.Context, r request, body any, result *wire.Result, err error) error {
	first, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	if reason, field := first.Why(); reason != wire.ReasonUnknownField || field != "details" {
		return err
	}
	return c.resend(ctx, r, withoutDetails(body), result, first)
}

// withoutDetails returns a copy of a request body without the details of its claims.
func withoutDetails(body any) any {
	switch body := body.(type) {
	case wire.Claim:
		return claimWithoutDetails(body)
	case wire.ClaimRequest:
		if body.Find != nil {
			body.Find = new(*body.Find)
			body.Find.Details = nil
		}
		return body
	case wire.Txn:
		body.Ops = slices.Clone(body.Ops)
		for i, op := range body.Ops {
			if op.Claim != nil {
				body.Ops[i].Claim = new(claimWithoutDetails(*op.Claim))
			}
		}
		return body
	}
	return body
}

func claimWithoutDetails(claim wire.Claim) wire.Claim {
	claim.Consumers = slices.Clone(claim.Consumers)
	for i := range claim.Consumers {
		claim.Consumers[i].Details = nil
	}
	return claim
}
