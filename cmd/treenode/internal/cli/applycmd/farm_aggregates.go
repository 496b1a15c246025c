package applycmd

import (
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/transport/wire"
)

// This file lets an aggregate keep its UUID if it now has another name than in the file.

// pinAggregates records the UUIDs that an entry gives to the names of its aggregates.
func (f *Farm) pinAggregates(p *providerSpec, uuids map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(uuids)) {
		id, err := uuid.Parse(uuids[name])
		switch known := f.pinned[name]; {
		case err != nil:
			err = p.source.Refuse("aggregate_uuids: %q is not a UUID", uuids[name])
		case known != "" && known != id.String():
			err = p.source.Refuse("aggregate_uuids: the file gives %q two UUIDs", name)
		}
		if err != nil {
			return cmdutil.Usagef("%w", err)
		}
		if !slices.Contains(p.Aggregates, name) {
			f.notes = append(f.notes, p.Name+": aggregate_uuids has "+name+", which is not among its aggregates")
			continue
		}
		f.pinned[name] = id.String()
	}
	return nil
}

// namePinnedAggregates gives each aggregate in f.pinned the name that it has there.
func (f *Farm) namePinnedAggregates(ctx context.Context) error {
	if len(f.pinned) == 0 {
		return nil
	}
	if err := f.loadAggregateNames(ctx); err != nil {
		return err
	}
	holders, wanted := swapKeys(f.aggregateNames), swapKeys(f.pinned)
	if len(wanted) < len(f.pinned) {
		return cmdutil.Usagef("aggregate_uuids: the file gives one UUID to two names")
	}
	for _, name := range slices.Sorted(maps.Keys(f.pinned)) {
		id, holder := f.pinned[name], holders[name]
		_, exists := f.aggregateNames[id]
		f.aggregates[name] = id
		switch {
		case holder == id:
		case holder == "" && !exists:
			f.newAggregates = append(f.newAggregates, name)
		case holder == "":
			f.renameAggregate(id, name)
		case wanted[holder] != "": // names are unique after every operation
			f.aggregateRenames = slices.Insert(f.aggregateRenames, 0, wire.Op{NameAggregate: &wire.NameAggregate{Aggregate: holder}})
			f.renameAggregate(id, name)
		case !exists: // as with a file from another cluster
			f.aggregates[name] = holder
		default:
			return cmdutil.Usagef("aggregate %s cannot get the name %s back, because aggregate %s has it now. Rename that one first. Nothing was changed",
				id, treeview.Printable(name), holder)
		}
	}
	return nil
}

func (f *Farm) renameAggregate(id, name string) {
	f.aggregateRenames = append(f.aggregateRenames, wire.Op{NameAggregate: &wire.NameAggregate{Aggregate: id, Name: name}})
	f.resets = true
}

// restoresLookalikes reports whether an aggregate gets a name that looks like that of another, and the file has
// the UUIDs of both. That is no typing mistake: the file was saved from a cluster that had both.
func (f *Farm) restoresLookalikes() bool {
	spellings := map[string]int{}
	for name := range f.pinned {
		spellings[confusable.AggregateKey(name)]++
	}
	hasTwin := func(name string) bool { return f.pinned[name] != "" && spellings[confusable.AggregateKey(name)] > 1 }
	return slices.ContainsFunc(f.newAggregates, hasTwin) ||
		slices.ContainsFunc(f.aggregateRenames, func(o wire.Op) bool { return hasTwin(o.NameAggregate.Name) })
}

// storedAggregateKeys returns the names of the cluster's aggregates after the file's renames, by confusable.AggregateKey.
// Among names that look the same, it prefers a pinned one. f.aggregateNames must be loaded.
func (f *Farm) storedAggregateKeys() map[string]string {
	names, keys := maps.Clone(f.aggregateNames), map[string]string{}
	for _, o := range f.aggregateRenames {
		names[o.NameAggregate.Aggregate] = o.NameAggregate.Name
	}
	for _, name := range slices.Sorted(maps.Values(names)) {
		if key := confusable.AggregateKey(name); f.pinned[keys[key]] == "" {
			keys[key] = name
		}
	}
	return keys
}

// withNameCheck has the cluster refuse look-alike names, unless the file restores some.
func (f *Farm) withNameCheck(ctx context.Context) context.Context {
	if f.restoresLookalikes() {
		return ctx
	}
	return client.WithDistinctNames(ctx)
}

func swapKeys(m map[string]string) map[string]string {
	swapped := make(map[string]string, len(m))
	for key, value := range m {
		swapped[value] = key
	}
	return swapped
}

// matchRenamedAggregates does for aggregates what matchRenamed does for providers. It pins a name that no
// aggregate has to one which the provider would leave, if the audit log shows that it once had that name.
func (f *Farm) matchRenamedAggregates(ctx context.Context) error {
	listed := map[string]bool{}
	for _, p := range f.Providers {
		for _, ref := range p.Aggregates {
			listed[ref] = true
		}
	}
	if len(listed) == 0 {
		return nil
	}
	if err := f.loadAggregateNames(ctx); err != nil {
		return err
	}
	holders, seen := swapKeys(f.aggregateNames), map[string]bool{}
	isMissing := func(name string) bool {
		return holders[name] == "" && f.pinned[name] == "" && uuid.Validate(name) != nil
	}
	for _, id := range f.pinned {
		listed[id] = true
	}
	for _, p := range f.Providers {
		if !slices.ContainsFunc(p.Aggregates, isMissing) || !f.tree.Exists(p.ref()) {
			continue
		}
		current, err := f.tree.Data(p.ref())
		if err != nil {
			return err
		}
		for _, id := range current.Aggregates {
			if seen[id] || listed[id] || listed[f.aggregateNames[id]] || len(seen) == maxHistoryLookups {
				continue
			}
			seen[id] = true
			if name := f.formerAggregateName(ctx, id, func(name string) bool { return listed[name] && isMissing(name) }); name != "" {
				f.pinned[name] = id
			}
		}
	}
	return nil
}

// formerAggregateName returns the latest earlier name of an aggregate that is wanted, as far as the audit
// log can be read.
func (f *Farm) formerAggregateName(ctx context.Context, id string, wanted func(string) bool) string {
	ctx, cancel := context.WithTimeout(ctx, lookup.Timeout)
	defer cancel()
	for r, err := range f.Session.Audit(ctx, client.AuditFilter{Target: id}) {
		if err != nil {
			break
		}
		for _, c := range r.Changes {
			if c.Kind == "aggregate_name" && c.Field == id && wanted(c.Before) {
				return c.Before
			}
		}
	}
	return ""
}
