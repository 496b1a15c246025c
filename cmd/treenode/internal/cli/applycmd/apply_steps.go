package applycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// commit makes the change. If it has several steps, the cluster checks all of them before the first
// is made. Each step is atomic, and an interrupted command can be rerun.
//
// A rerun plans again from the current state, so its transactions may differ from the first run's.
// Steps therefore never have the user's request ID, and the printed command omits it. That is safe: if
// an earlier transaction is still in flight, the preconditions let only one of the two take effect.
func (p *plan) commit(ctx context.Context, s *session.Session) (wire.Result, error) {
	if p.steps == nil {
		result, err := sendTxn(ctx, s, p.all)
		if errors.Is(err, client.ErrRequestIDExpired) { // the rest of a change that was interrupted long ago
			s.StopProgress()
			fmt.Fprintln(s.Cmd.ErrOrStderr(), "The request id has expired; applying the remaining differences with a new one.")
			result, err = sendTxn(withoutRequestID(ctx), s, p.all)
		}
		if client.IsUnknown(err) {
			s.PartialResult = "The change may or may not have been applied. Run the command again; it skips what is already done:" + rerunLine(s)
		} else if client.CodeOf(err) == wire.CodeRequestIDReused {
			s.PartialResult = "Nothing was changed: the file or the cluster has changed since this request id was used. To apply what differs now:" + rerunLine(s)
		}
		return result, err
	}
	ctx = withoutRequestID(ctx) // each step is a separate request
	if _, err := p.check(ctx, s); err != nil {
		return wire.Result{}, err
	}
	var total wire.Result
	for i := range p.steps {
		result, err := sendTxn(ctx, s, p.txn(&p.steps[i]))
		if err != nil {
			done, next := strconv.Itoa(i), "run the command again to apply the rest:"
			if client.IsRejected(err) {
				next = "the cluster changed while the file was being applied. Resolve the conflict, then " + next
			} else if client.IsUnknown(err) {
				done += " or " + strconv.Itoa(i+1)
			}
			if i > 0 || client.IsUnknown(err) {
				s.PartialResult = fmt.Sprintf("%s of %d steps are done, and no machine is partly changed; %s%s", done, len(p.steps), next, rerunLine(s))
			}
			return result, err
		}
		total = p.addResults(total, result)
		s.StopProgress()
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "Step %d of %d is done.\n", i+1, len(p.steps))
	}
	return total, nil
}

// rerunLine returns the current command, without its request ID, as an indented line to append to a message.
func rerunLine(s *session.Session) string {
	id := " --request-id " + phrase.ShellQuote(s.Cmd.Flag("request-id").Value.String())
	line := "\n  " + strings.Replace(s.CommandLine(), id, "", 1)
	if paths, err := s.Cmd.Flags().GetStringArray("file"); err == nil && slices.Contains(paths, "-") {
		line += "\nPass the same file on standard input again."
	}
	return line
}

// check sends the whole change as a dry run, and returns what would change.
func (p *plan) check(ctx context.Context, s *session.Session) (wire.Result, error) {
	ctx = client.WithDryRun(ctx)
	if p.steps == nil {
		result, err := sendTxn(ctx, s, p.all)
		if client.IsUnknown(err) {
			s.PartialResult = "Nothing was changed."
		}
		return result, err
	}
	var total wire.Result
	defined := map[int]bool{}
	for i := range p.steps {
		result, err := p.checkStep(ctx, s, i, defined)
		if err != nil {
			s.PartialResult = "Nothing was changed."
			return result, err
		}
		total = p.addResults(total, result)
		s.StopProgress()
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "Step %d of %d is checked.\n", i+1, len(p.steps))
	}
	return total, nil
}

// checkStep sends step i as a dry run, after the earlier operations that it depends on, and returns
// only the step's own changes. It adds the step's definitions to defined, which holds those of the
// earlier steps.
func (p *plan) checkStep(ctx context.Context, s *session.Session, i int, defined map[int]bool) (wire.Result, error) {
	ctx = withoutRequestID(ctx)
	own, earlier := p.steps[i], step{}
	if i > 0 {
		earlier = step{ops: p.trunk.ops, additions: p.trunk.additions, definitions: slices.Clone(p.trunk.definitions)}
	}
	own.definitions = nil
	for _, d := range p.steps[i].definitions {
		if !defined[d] {
			own.definitions, defined[d] = append(own.definitions, d), true
		} else if !slices.Contains(p.trunk.definitions, d) {
			earlier.definitions = append(earlier.definitions, d)
		}
	}
	base, txn := p.txn(&earlier), p.txn(&own)
	for j := range txn.Ops {
		// The children of such a provider are gone only after the earlier steps. What remains to be
		// checked is that nothing is claimed on it.
		if r := txn.Ops[j].RemoveProvider; r != nil && p.removedLast[r.Provider] {
			txn.Ops[j] = wire.Op{SetInventories: &wire.ChangeInventories{Provider: r.Provider, Inventories: map[string]wire.Inventory{}}}
		}
	}
	txn.Ops = append(slices.Clip(base.Ops), txn.Ops...)
	result, err := sendTxn(ctx, s, txn)
	if err != nil {
		return result, err
	}
	if len(base.Ops) > 0 {
		repeated, err := sendTxn(ctx, s, base)
		if err != nil {
			return result, err
		}
		count := len(result.Changes) + result.MoreChanges - len(repeated.Changes) - repeated.MoreChanges
		result.Changes = slices.DeleteFunc(result.Changes, func(c wire.Change) bool { return slices.Contains(repeated.Changes, c) })
		result.MoreChanges = max(0, count-len(result.Changes))
		result.Created = slices.DeleteFunc(result.Created, func(id string) bool { return slices.Contains(repeated.Created, id) })
	}
	result.Changes = slices.DeleteFunc(result.Changes, func(c wire.Change) bool { return p.removedLast[c.Provider] && c.Kind != "inventory" })
	for _, op := range own.ops {
		if r := p.all.Ops[op].RemoveProvider; r != nil && p.removedLast[r.Provider] {
			name := p.farm.removed[r.Provider].name
			result.Changes = append(result.Changes, wire.Change{Kind: "provider", Provider: r.Provider, Name: name, Field: "name", Before: name})
		}
	}
	return result, nil
}

// shareStrings makes equal strings in changes use the same memory. The changes of all steps
// are kept until the end, and repeat each provider's UUID and name several times.
func shareStrings(changes []wire.Change) {
	seen := map[string]string{}
	for i := range changes {
		c := &changes[i]
		for _, s := range []*string{&c.Kind, &c.Provider, &c.Name, &c.Class, &c.Field, &c.Before, &c.After} {
			if shared, ok := seen[*s]; ok {
				*s = shared
			} else {
				seen[*s] = *s
			}
		}
	}
}

// addResults returns next with the changes of total before its own.
func (p *plan) addResults(total, next wire.Result) wire.Result {
	if total.Changes == nil && len(next.Changes) > 0 {
		// Make room for all steps. Growing the list would briefly need more than twice its memory.
		const maxChangesPerResult = 10_000 // the cluster counts the rest in MoreChanges
		total.Changes = make([]wire.Change, 0, len(p.steps)*maxChangesPerResult)
	}
	shareStrings(next.Changes)
	next.Changes, next.MoreChanges = append(total.Changes, next.Changes...), total.MoreChanges+next.MoreChanges
	next.Created = append(total.Created, next.Created...)
	return next
}

// sendTxn sends txn and, if it is rejected, records the file position of the failing operation.
func sendTxn(ctx context.Context, s *session.Session, txn wire.Txn) (wire.Result, error) {
	result, err := s.Txn(ctx, txn)
	if e, ok := errors.AsType[*client.Error](err); ok && s.Locate != nil {
		var i int
		if _, err := fmt.Sscanf(e.Field, "ops[%d]", &i); err == nil && i >= 0 && i < len(txn.Ops) {
			s.Location = s.Locate(providerOf(&txn.Ops[i]))
		}
	}
	return result, err
}

// withoutRequestID returns a context in which each request gets a new ID.
func withoutRequestID(ctx context.Context) context.Context { return client.WithRequestID(ctx, "") }

// providerOf returns the UUID of the provider that o creates or changes, or "" if there is none.
func providerOf(o *wire.Op) string {
	switch {
	case o.CreateProvider != nil:
		return o.CreateProvider.UUID
	case o.RemoveProvider != nil:
		return o.RemoveProvider.Provider
	case o.RenameProvider != nil:
		return o.RenameProvider.Provider
	case o.MoveProvider != nil:
		return o.MoveProvider.Provider
	case o.PutInventories != nil:
		return o.PutInventories.Provider
	case o.RemoveInventories != nil:
		return o.RemoveInventories.Provider
	case o.AddTraits != nil:
		return o.AddTraits.Provider
	case o.RemoveTraits != nil:
		return o.RemoveTraits.Provider
	case o.AddAggregates != nil:
		return o.AddAggregates.Provider
	case o.RemoveAggregates != nil:
		return o.RemoveAggregates.Provider
	case o.AddResources != nil:
		return o.AddResources.Provider
	case o.RemoveResources != nil:
		return o.RemoveResources.Provider
	}
	return ""
}
