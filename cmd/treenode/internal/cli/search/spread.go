package search

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// WarnIfUneven prints a warning if there was no room to spread a claim's consumers evenly.
func WarnIfUneven(ctx context.Context, s *session.Session, claim wire.FindClaim, result *wire.Result) {
	if claim.Spread == "" || claim.Count < 2 {
		return
	}
	providers := providersByConsumer(result)
	if int64(len(providers)) != claim.Count { // it failed, or is a dry run with too many changes to list
		return
	}
	counts, err := countByArea(ctx, s.Client, claim, providers)
	text := unevenText(ctx, s.Client, claim.Question, counts)
	if err != nil {
		text = fmt.Sprintf("could not check whether the claims are spread evenly: %v", err)
	}
	if text != "" {
		s.StopProgress()
		fmt.Fprintln(s.Cmd.ErrOrStderr(), "warning:", treeview.Printable(text))
	}
}

func providersByConsumer(result *wire.Result) map[string][]string {
	providers := map[string][]string{}
	for _, c := range result.Chosen {
		for _, a := range c.Allocations {
			providers[c.Consumer] = append(providers[c.Consumer], a.Provider)
		}
	}
	for _, change := range result.Changes {
		if result.DryRun && change.Kind == "allocation" {
			providers[change.Consumer] = append(providers[change.Consumer], change.Provider)
		}
	}
	return providers
}

// unevenText describes counts of consumers, by the name of their area, unless they differ by at most one.
// q is what each consumer asked for.
func unevenText(ctx context.Context, c *client.Client, q wire.Question, counts map[string]int) string {
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
	if len(names) == 0 || counts[names[0]]-counts[names[len(names)-1]] <= 1 {
		return ""
	}
	most, least := names[0], names[len(names)-1]
	spread := fmt.Sprintf("%s has %d, and %s has %d", most, counts[most], least, counts[least])
	if !fitsWithOtherModels(ctx, c, q, least) {
		return "there is no room to spread the claims evenly: " + spread
	}
	return fmt.Sprintf("no single GPU model has room to spread the claims evenly: %s. To allow different models, use --find %s=%d in place of --gpus",
		spread, gpu.Class, q.GPUs.Count)
}

// fitsWithOtherModels reports whether q asks for GPUs of one model, and would fit below area without that condition.
func fitsWithOtherModels(ctx context.Context, c *client.Client, q wire.Question, area string) bool {
	if q.GPUs == nil || q.GPUs.Count == 0 {
		return false
	}
	anyModel := *q.GPUs
	anyModel.Count = 0 // the groups have the number too
	q.GPUs = &anyModel
	q.Below = area
	q.Limit = 1
	found, err := c.Find(ctx, q)
	return err == nil && len(found.Candidates) > 0 // the advice is optional
}

// countByArea counts the consumers below each topmost provider that has the trait in claim.Spread and
// is in the claim's scope.
func countByArea(ctx context.Context, c *client.Client, claim wire.FindClaim, providers map[string][]string) (map[string]int, error) {
	below := claim.Question.Below
	known, marked := map[string]wire.Provider{}, map[string]bool{}
	for _, name := range []string{claim.Spread, "CUSTOM_" + strings.ToUpper(strings.ReplaceAll(claim.Spread, "-", "_"))} {
		for p, err := range c.Providers(ctx, client.ProviderFilter{Traits: []string{name}}) {
			if err != nil && !client.IsRejected(err) { // one of the two names is unknown
				return nil, err
			} else if err == nil {
				known[p.UUID], marked[p.UUID] = p, true
			}
		}
	}
	areaOf := func(id string) (area string, err error) {
		for ; id != ""; id = known[id].Parent {
			if _, ok := known[id]; !ok {
				known[id], err = c.Provider(ctx, id)
				if err != nil {
					return "", err
				}
			}
			if marked[id] {
				area = known[id].Name
			}
			if id == below || known[id].Name == below {
				return area, nil
			}
		}
		if below != "" {
			return "", nil
		}
		return area, nil
	}
	counts := map[string]int{}
	for id := range marked {
		area, err := areaOf(id)
		if err != nil {
			return nil, err
		}
		counts[area] = 0
	}
	for _, held := range providers {
		for _, id := range held {
			area, err := areaOf(id)
			if err != nil {
				return nil, err
			}
			if area != "" { // otherwise it is a shared pool
				counts[area]++
				break
			}
		}
	}
	delete(counts, "")
	return counts, nil
}
