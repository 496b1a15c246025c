package runcmd

import (
	"context"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/gpu"
)

// simulatedHost picks a host of "treenode dev --example" to use as this machine if it has no agent:
// the one where the job fits best or, failing that, comes closest. It returns "" if the cluster has no
// simulated GPUs, or the request fails.
func simulatedHost(ctx context.Context, s *session.Session, o *claimFlags) string {
	ctx, cancel := context.WithTimeout(ctx, suggestTimeout)
	defer cancel()
	hostOf := map[string]string{} // by simulated GPU, and by its host
	first := ""
	for p, err := range s.Client.Providers(ctx, client.ProviderFilter{Traits: []string{gpu.TraitSimulated}}) {
		if err != nil {
			return ""
		}
		hostOf[p.UUID] = p.Parent
		hostOf[p.Parent] = p.Parent
		if first == "" {
			first = p.Parent
		}
	}
	if first == "" {
		return ""
	}
	for _, provider := range likelyProviders(ctx, s, o) {
		if host := hostOf[provider]; host != "" {
			return host
		}
	}
	return first
}

// likelyProviders returns the providers that the job has or could get, best first. It returns none
// after an error, which the claim then reports.
func likelyProviders(ctx context.Context, s *session.Session, o *claimFlags) (providers []string) {
	if o.existing != "" {
		details, _ := s.DescribeClaim(ctx, o.existing, "")
		for _, a := range details.Hold.Allocations {
			providers = append(providers, a.Provider)
		}
		return providers
	}
	request, err := o.request()
	if err != nil || s.Terms.ResolveIn(ctx, &request) != nil {
		return nil
	}
	found, _ := s.Client.Find(ctx, request.Question)
	for _, candidate := range found.Candidates {
		for _, a := range candidate.Allocations {
			providers = append(providers, a.Provider)
		}
	}
	if providers == nil {
		explanation, _ := s.Client.Explain(ctx, request.Question)
		for _, miss := range explanation.Nearest {
			providers = append(providers, miss.Provider)
		}
	}
	return providers
}
