package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// readsMax is how often a cluster is read again because it changed.
	readsMax  = 10
	readPause = 50 * time.Millisecond

	// pageLen is how many elements are asked for at a time; two pages are held.
	pageLen = 500
)

// At names the state of a cluster that was read.
type At struct {
	Index    uint64 `json:"index"`
	Revision uint64 `json:"revision"`
	// Digest is that of the cluster's state (GET /v1/digest).
	Digest string `json:"digest"`
}

// Known are the names that a service knows, standard ones included.
type Known struct {
	ResourceClasses, Traits []string
	// Second says that there is something that only version 2 of the stream has.
	Second bool
	// Third says the same of version 3.
	Third bool
	// Limits are those of projects.
	Limits []Limit
}

// MovedError says that a cluster changed each time while it was read.
type MovedError struct{ From, To uint64 }

// Error implements error.
func (e *MovedError) Error() string {
	return fmt.Sprintf("the cluster changes while it is read (revision %d became %d, %d times in a row): try again when less is written",
		e.From, e.To, readsMax)
}

// ReadCluster reads everything of a cluster as it is at one revision: see
// readCluster.
func ReadCluster(ctx context.Context, c *client.Client, progress func(string)) (*Contents, Known, At, error) {
	k := &keeper{}
	if err := readCluster(ctx, c, progress, k); err != nil {
		return nil, Known{}, At{}, err
	}
	return k.contents, k.known, k.at, k.contents.arrange()
}

// keeper is a receiver that keeps everything.
type keeper struct {
	contents *Contents
	known    Known
	at       At
}

func (k *keeper) begin(of wire.Digest, known Known) error {
	k.contents = &Contents{ResourceClasses: customOnly(known.ResourceClasses), Traits: customOnly(known.Traits), Limits: known.Limits}
	k.known, k.at = known, atOf(of)
	return nil
}

func (k *keeper) provider(p Provider) error {
	k.contents.Providers = append(k.contents.Providers, p)
	return nil
}

func (k *keeper) consumer(c Consumer) error {
	k.contents.Consumers = append(k.contents.Consumers, c)
	return nil
}

// receiver takes what is read of a cluster: after begin the providers in the order of
// their creation, then the consumers by UUID. Another begin means that all before it
// is void.
type receiver interface {
	begin(of wire.Digest, known Known) error
	provider(p Provider) error
	consumer(c Consumer) error
}

// readCluster reads everything of a cluster as it is at one revision. A list
// comes in pages, each a read of its own; if the revision moved between two of
// them, all is read again, and a *MovedError returned if that does not help.
// Other errors are the client's and the receiver's.
func readCluster(ctx context.Context, c *client.Client, progress func(string), to receiver) error {
	for try := 1; ; try++ {
		r := &clusterReader{c: c, progress: progress, to: to}
		err := r.read(ctx)
		var moved *MovedError
		if !errors.As(err, &moved) || try == readsMax {
			return err
		}
		progress("the cluster changed meanwhile: reading it again")
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(readPause):
		}
	}
}

// clusterReader is one attempt.
type clusterReader struct {
	c        *client.Client
	progress func(string)
	to       receiver
	revision uint64
}

// same refuses an answer that shows another revision than the first one did.
func (r *clusterReader) same(s wire.State) error {
	if s.Revision != r.revision {
		return &MovedError{r.revision, s.Revision}
	}
	return nil
}

func (r *clusterReader) read(ctx context.Context) error {
	// The digest covers the whole state, so reading begins and ends with it:
	// names have no state of their own.
	before, err := r.c.Digest(ctx)
	if err != nil {
		return err
	}
	r.revision = before.Revision
	var known Known
	if known.ResourceClasses, err = r.c.ResourceClasses(ctx); err != nil {
		return err
	}
	if known.Traits, err = r.c.Traits(ctx); err != nil {
		return err
	}
	if known.Second, known.Third, err = r.holds(ctx); err == nil && !known.Second {
		known.Second, err = r.cordons(ctx)
	}
	if err != nil {
		return err
	}
	if known.Limits, err = r.limits(ctx); err != nil {
		return err
	}
	known.Second = known.Second || len(known.Limits) > 0
	if err := r.to.begin(before, known); err != nil {
		return err
	}
	if err := r.providers(ctx); err != nil {
		return err
	}
	if err := r.consumers(ctx); err != nil {
		return err
	}
	after, err := r.c.Digest(ctx)
	if err != nil {
		return err
	}
	return r.same(after.State)
}

// cordons reports whether there is a cordon: an older cluster knows none.
func (r *clusterReader) cordons(ctx context.Context) (bool, error) {
	for outage, err := range r.c.Outages(ctx) {
		if refused, ok := errors.AsType[*client.Error](err); ok && refused.Code == wire.CodeNotFound {
			return false, nil
		}
		if err != nil || outage.Cause == wire.OutageCordon {
			return err == nil, err
		}
	}
	return false, nil
}

// holds reports whether any claim ends by itself, and whether one has both a lease and a time. A
// cluster that does not know the route has neither.
func (r *clusterReader) holds(ctx context.Context) (some, both bool, _ error) {
	for h, err := range r.c.Holds(ctx, client.HoldQuery{}) {
		switch {
		case client.CodeOf(err) == wire.CodeNotFound:
			return false, false, nil
		case err != nil:
			return false, false, err
		case h.Until != nil && h.LeaseSeconds != 0:
			return true, true, nil
		}
		some = true
	}
	return some, false, nil
}

func (r *clusterReader) providers(ctx context.Context) error {
	count := 0
	return eachPage(ctx, func(ctx context.Context, after string) (wire.Providers, string, error) {
		page, err := r.c.ProvidersPage(ctx, client.ProviderFilter{}, pageLen, after)
		return page, page.Next, err
	}, func(page wire.Providers) error {
		if err := r.same(page.State); err != nil {
			return err
		}
		for _, p := range page.Providers {
			if err := r.to.provider(providerOf(p)); err != nil {
				return err
			}
		}
		count += len(page.Providers)
		r.progress("reading the cluster: " + plural(count, "provider"))
		return nil
	})
}

func (r *clusterReader) consumers(ctx context.Context) error {
	count := 0
	return eachPage(ctx, func(ctx context.Context, after string) (wire.Consumers, string, error) {
		page, err := r.c.ConsumersPage(ctx, pageLen, after)
		return page, page.Next, err
	}, func(page wire.Consumers) error {
		if err := r.same(page.State); err != nil {
			return err
		}
		for _, c := range page.Consumers {
			if err := r.to.consumer(consumerOf(c)); err != nil {
				return err
			}
		}
		count += len(page.Consumers)
		r.progress("reading the cluster: " + plural(count, "consumer"))
		return nil
	})
}

// eachPage goes through a list. While a page is taken, the next one is fetched.
func eachPage[P any](ctx context.Context, fetch func(ctx context.Context, after string) (P, string, error), take func(P) error) error {
	type fetched struct {
		page P
		err  error
	}
	fetching, stop := context.WithCancel(ctx)
	pages := make(chan fetched)
	defer func() {
		stop()
		for range pages { // until the other side has ended
		}
	}()
	go func() {
		defer close(pages)
		for after := ""; ; {
			page, next, err := fetch(fetching, after)
			select {
			case pages <- fetched{page, err}:
			case <-fetching.Done():
				return
			}
			if err != nil || next == "" {
				return
			}
			after = next
		}
	}()
	for f := range pages {
		if f.err != nil {
			return f.err
		}
		if err := take(f.page); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func atOf(d wire.Digest) At { return At{d.Index, d.Revision, d.Digest} }

func providerOf(p wire.Provider) Provider {
	made := Provider{
		UUID: p.UUID, Name: p.Name, Parent: p.Parent, Generation: p.Generation, Inventories: map[string]Inventory{},
		Traits: p.Traits, Aggregates: p.Aggregates, Resources: p.Resources, Used: map[string]int64{}, Cordon: p.Cordon,
	}
	for class, i := range p.Inventories {
		made.Inventories[class] = Inventory{i.Total, i.Reserved, i.MinUnit, i.MaxUnit, i.StepSize, i.AllocationRatio}
		if i.Used != 0 {
			made.Used[class] = i.Used
		}
	}
	return made
}

// consumerOf tells what was given from what is shown in its place.
func consumerOf(c wire.Consumer) Consumer {
	made := Consumer{
		UUID: c.UUID, Project: c.Project, User: c.User, Type: c.Type, Generation: c.Generation, Allocations: c.Allocations,
		Until: c.Until, LeaseSeconds: c.LeaseSeconds,
	}
	for _, part := range []struct {
		name  string
		value *string
	}{{wire.UnsetProject, &made.Project}, {wire.UnsetUser, &made.User}, {wire.UnsetType, &made.Type}} {
		if slices.Contains(c.Unset, part.name) {
			*part.value = ""
		}
	}
	return made
}
