package servecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/digests"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/phrase"
)

// maxListedClaims is how many claims the report describes.
const maxListedClaims = 20

// report revives all nodes, and prints the outcome of the run. It fails unless all replicas are
// known to be equal.
func (r *faultRun) report(ctx context.Context) error {
	_, term, err := r.revive(ctx)
	if err != nil {
		return fmt.Errorf("after %s, the replicas cannot be compared: %w", phrase.Count(r.injected, "fault"), err)
	}
	r.detectFirstWrite(ctx, term)
	// Each election begins a term.
	elections := int64(term - r.firstTerm) //nolint:gosec // a small number
	render.Linef(r.stderr, "dev: %s, %s", phrase.Count(r.injected, "fault"), phrase.Count(elections, "election"))
	if r.awaitsWrite {
		render.Linef(r.stderr, "dev: warning: nothing was written to the cluster, so no write has met a fault")
	} else if r.injected == 0 {
		render.Linef(r.stderr, "dev: warning: the run ended before the first fault that counts; keep writing for 30 seconds")
	}
	if err := r.compareReplicas(ctx); err != nil {
		return err
	}
	return r.listNewClaims(ctx)
}

func (r *faultRun) compareReplicas(ctx context.Context) error {
	newest, err := r.client.Digest(ctx)
	if err != nil {
		return fmt.Errorf("the replicas cannot be compared: %w", err)
	}
	var members []digests.Member
	for _, n := range r.cluster.Nodes {
		members = append(members, digests.Member{ID: n.ID, API: n.API})
	}
	if err := digests.Compare(ctx, r.client, newest.Index, members); err != nil {
		for _, m := range members {
			render.Linef(r.stderr, "dev: %s: %s", m.ID, cmp.Or(m.Error, fmt.Sprintf("digest %s at index %d", m.Digest, m.Index)))
		}
		return err
	}
	render.Linef(r.stderr, "dev: all %d replicas have the same digest, %.12s", len(members), members[0].Digest)
	return nil
}

func (r *faultRun) listNewClaims(ctx context.Context) error {
	count := 0
	for consumer, err := range r.client.ConsumersOf(ctx, client.ConsumerFilter{}) {
		if err != nil {
			return fmt.Errorf("cannot list the claims: %w", err)
		}
		if r.oldClaims[consumer.UUID] {
			continue
		}
		count++
		if count <= maxListedClaims {
			render.Linef(r.stderr, "dev: a new claim is left: %s", r.describeClaim(ctx, consumer))
		}
	}
	if count == 0 {
		render.Linef(r.stderr, "dev: no new claims are left")
	} else if count > maxListedClaims {
		render.Linef(r.stderr, "dev: and %d more", count-maxListedClaims)
	}
	return nil
}

// describeClaim returns a consumer's name and allocations, as in "train host-1:VCPU=2".
func (r *faultRun) describeClaim(ctx context.Context, consumer client.Consumer) string {
	text := cmp.Or(consumer.Name, consumer.UUID)
	for _, a := range consumer.Allocations {
		var amounts []string
		for _, class := range slices.Sorted(maps.Keys(a.Resources)) {
			amounts = append(amounts, fmt.Sprintf("%s=%d", class, a.Resources[class]))
		}
		provider, _ := r.client.Provider(ctx, a.Provider) // the UUID will do without a name
		text += " " + cmp.Or(provider.Name, a.Provider) + ":" + strings.Join(amounts, ",")
	}
	return treeview.Printable(text)
}
