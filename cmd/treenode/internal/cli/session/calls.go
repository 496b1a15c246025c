package session

import (
	"context"
	"iter"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// callResolved resolves the terms in q and then passes it to call.
func callResolved[Q, A any](ctx context.Context, s *Session, q Q, call func(context.Context, Q) (A, error)) (A, error) {
	if err := s.Terms.ResolveIn(ctx, &q); err != nil {
		var none A
		return none, err
	}
	return call(ctx, q)
}

// The following methods shadow those of the embedded Client, so that no command can forget to
// resolve terms.

// Txn resolves terms and calls Client.Txn.
func (s *Session) Txn(ctx context.Context, q wire.Txn) (wire.Result, error) {
	return callResolved(ctx, s, q, s.Client.Txn)
}

// Reshape resolves terms and calls Client.Reshape.
func (s *Session) Reshape(ctx context.Context, q wire.Reshape) (wire.Result, error) {
	return callResolved(ctx, s, q, s.Client.Reshape)
}

// Populate resolves terms and calls Client.Populate.
func (s *Session) Populate(ctx context.Context, q ...wire.PopulateProvider) (wire.Result, error) {
	return callResolved(ctx, s, q, func(ctx context.Context, q []wire.PopulateProvider) (wire.Result, error) {
		return s.Client.Populate(ctx, q...)
	})
}

// Claim resolves terms and calls Client.Claim.
func (s *Session) Claim(ctx context.Context, q ...wire.ConsumerClaim) (wire.Result, error) {
	return callResolved(ctx, s, q, func(ctx context.Context, q []wire.ConsumerClaim) (wire.Result, error) {
		return s.Client.Claim(ctx, q...)
	})
}

// Find resolves terms and calls Client.Find.
func (s *Session) Find(ctx context.Context, q wire.Question) (wire.Candidates, error) {
	return callResolved(ctx, s, q, s.Client.Find)
}

// Explain resolves terms and calls Client.Explain.
func (s *Session) Explain(ctx context.Context, q wire.Question) (wire.Explanation, error) {
	return callResolved(ctx, s, q, s.Client.Explain)
}

// Usage resolves terms and calls Client.Usage.
func (s *Session) Usage(ctx context.Context, q wire.UsageQuery) (wire.Usages, error) {
	return callResolved(ctx, s, q, s.Client.Usage)
}

// FitAfter resolves terms and calls Client.FitAfter.
func (s *Session) FitAfter(ctx context.Context, change *wire.Txn, questions ...wire.Question) (wire.Fittings, error) {
	if err := s.Terms.ResolveIn(ctx, &change); err != nil {
		return wire.Fittings{}, err
	}
	return callResolved(ctx, s, questions, func(ctx context.Context, q []wire.Question) (wire.Fittings, error) {
		return s.Client.FitAfter(ctx, change, q...)
	})
}

// Providers resolves terms and calls Client.Providers.
func (s *Session) Providers(ctx context.Context, filter client.ProviderFilter) iter.Seq2[wire.Provider, error] {
	if err := s.Terms.ResolveIn(ctx, &filter); err != nil {
		return func(yield func(wire.Provider, error) bool) { yield(wire.Provider{}, err) }
	}
	return s.Client.Providers(ctx, filter)
}
