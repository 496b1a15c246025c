package handover

import (
	"context"

	"github.com/treenode/treenode/transport/wire"
)

// Offer lets one other process take a hold over, once.
type Offer struct {
	// Cluster is the ID of the cluster that has the claim.
	Cluster string
	// Holder is the claim's holder. It is the offer's nonce: no other claim of the consumer has it.
	Holder uint64
	Chosen wire.Chosen
	// Start, if not nil, is part of the takeover. The process that takes over sets it.
	Start *wire.StartJob `json:"-"`
}

type offerKey struct{}

// With makes Client.Hold take the offered claim over, in place of making one. Hold then retries until the store
// has decided, or the context ends. It returns a Held, which may be lost already, if it knows that it has
// taken the claim over.
func With(ctx context.Context, o Offer) context.Context { return context.WithValue(ctx, offerKey{}, o) }

// From returns the offer that With has set.
func From(ctx context.Context) (Offer, bool) {
	o, ok := ctx.Value(offerKey{}).(Offer)
	return o, ok
}

// Package client sets these during initialization, so this package cannot name its types.
var (
	// Cluster returns the ID of the cluster of a *client.Client. The error has the code wire.CodeNotReady if
	// that cluster's claims have no holders yet.
	Cluster func(ctx context.Context, client any) (string, error)
	// PinnedCluster returns the ID of the cluster that a *client.Client has last heard from, or "". It sends nothing.
	PinnedCluster func(client any) string
	// FollowRestore lets a *client.Client use the cluster that now responds at its endpoints.
	FollowRestore func(client any)
	// Release is Release of a *client.Held, with a job's outcome in the same transaction. If missing is set, the claim
	// may have been gone, and the outcome is not recorded.
	Release func(ctx context.Context, held any, outcome wire.EndJob) (missing bool, _ error)
	// OfferOf returns an offer of a *client.Held, and false if it cannot be handed over.
	OfferOf func(held any) (Offer, bool)
	// Reopen returns the *client.Held of an offer that an earlier process of the same job has made with a
	// *client.Client. It is not renewed, and is good only for Revoke and what may follow that.
	Reopen func(client any, o Offer, ticket string) any
	// Untaken returns an offer, for Reopen, of each claim of a submitted job that still has its first holder.
	Untaken func(ctx context.Context, client any, jobID string) ([]Offer, error)
	// Abandon stops the renewals of a *client.Held, and leaves its claim as it is.
	Abandon func(held any)
	// Revoke stops the renewals of a *client.Held, and makes sure that nobody takes its offer any more. The Held
	// can then be released or refused. The error has the code wire.CodeConflict if the offer was taken. After any
	// other error, it may have been; the call can be repeated.
	Revoke func(ctx context.Context, held any, o Offer) error
)
