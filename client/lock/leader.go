package lock

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// Leader returns the current term of a lock, without its Guard and Index, or ErrFree. A holder that has
// died is reported until its lease has run out.
func Leader(ctx context.Context, c *client.Client, name string) (Term, error) {
	page, err := c.AllocationsPage(ctx, providerPrefix+name, 1, "")
	if err != nil {
		return Term{}, err
	}
	if len(page.Consumers) == 0 {
		return Term{}, ErrFree
	}
	return termOf(page.Consumers), nil
}

// Observe follows a lock's holder without polling. It yields the current term, as Leader returns it, and then
// each change. While the lock is free, it yields the zero Term, whose Fence is 0. It skips terms that are
// already over when the loop asks for the next.
//
// During an outage, Observe keeps trying and yields nothing, so the last term may be over. Iteration stops after
// an error: that of ctx, or one that a retry can't fix, as in client.Mirror.Run. Without an earlier Create, and
// once the lock is removed, the error matches client.ErrNotFound.
func Observe(ctx context.Context, c *client.Client, name string) iter.Seq2[Term, error] {
	return func(yield func(Term, error) bool) {
		changed := make(chan struct{}, 1)
		notify := func() {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
		mirror := client.NewMirrorOf(c, client.MirrorOptions{
			Providers: true, Consumers: true, Below: providerPrefix + name,
			OnProvider: func(_, _ *client.Provider) { notify() },
			OnConsumer: func(_, _ *client.Consumer) { notify() },
			OnSync:     func(error) { notify() },
		})
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		ended := make(chan error, 1)
		go func() { ended <- mirror.Run(ctx) }()
		var last *Term
		for {
			select {
			case err := <-ended:
				yield(Term{}, err)
				return
			case <-changed:
			}
			if mirror.Err() != nil {
				continue
			}
			if _, exists := mirror.Provider(providerPrefix + name); !exists {
				removed := &wire.Error{Kind: wire.Rejected, Code: wire.CodeProviderNotFound, Message: fmt.Sprintf("the lock %q was removed", name)}
				yield(Term{}, &client.Error{WireError: removed})
				return
			}
			term := termOf(mirror.Consumers())
			if last != nil && term == *last {
				continue
			}
			last = &term
			if !yield(term, nil) {
				return
			}
		}
	}
}

// termOf returns the term of a lock that has the given consumers, or the zero Term if there are none.
func termOf(consumers []client.Consumer) Term {
	if len(consumers) == 0 {
		return Term{}
	}
	holder := consumers[0]
	term := Term{Fence: holder.Fence}
	if !slices.Contains(holder.Unset, client.UnsetUser) {
		term.User = holder.User
	}
	if holder.Details != nil {
		term.Value = holder.Details.Command
	}
	return term
}
