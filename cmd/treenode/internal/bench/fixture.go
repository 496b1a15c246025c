package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/transport/wire"
)

const (
	// builders is the number of clients that create and remove fixtures.
	builders = 16
	// builderTimeout limits each setup or cleanup request.
	builderTimeout = 2 * time.Minute
	// nativeBatch is the number of providers per native API request.
	nativeBatch = 500
	// removeBatch is how many consumers are removed by one request.
	removeBatch = 100
)

// provider is a provider to create.
type provider struct {
	uuid, name, parent string
	totals             map[string]int // by class
	traits, aggregates []string
	depth              int
}

// fixture is the set of providers, classes and traits that a workload runs against.
type fixture struct {
	target   *Target
	id       string // random; part of every name
	upperID  string // id in upper case, for class names
	progress func(string)

	providers []*provider
	classes   []string
	traits    []string
}

const classPrefix = "CUSTOM_BENCH_"

// class, trait and name return names that are unique to this fixture.
func (w *fixture) class(name string) string { return classPrefix + strings.ToUpper(w.id+"_"+name) }
func (w *fixture) trait(name string) string { return w.class(name) }
func (w *fixture) name(name string) string  { return "bench-" + w.id + "-" + name }

// addRoot and addChild add a provider for build to create. The keys of totals are short class names,
// which class expands.
func (w *fixture) addRoot(name string, totals map[string]int) *provider {
	p := &provider{uuid: uuid.NewString(), name: w.name(name), totals: totals}
	w.providers = append(w.providers, p)
	return p
}

func (w *fixture) addChild(parent *provider, name string, totals map[string]int) *provider {
	p := w.addRoot(name, totals)
	p.parent, p.depth = parent.uuid, parent.depth+1
	return p
}

// forEach runs call for each index below n, on several connections, and returns the first error.
func (w *fixture) forEach(ctx context.Context, what string, n int, call func(c *connection, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next, done atomic.Int64
	var wg sync.WaitGroup
	for b := range min(builders, n) {
		wg.Go(func() {
			c := w.target.connect(ctx, b, builderTimeout)
			defer c.close()
			for ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if err := call(c, i); err != nil {
					cancel(fmt.Errorf("%s: %w", what, err))
					return
				}
				w.progress(fmt.Sprintf("%s %d of %d", what, done.Add(1), n))
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// build creates w.providers[first:]. The earlier providers must already exist.
func (w *fixture) build(ctx context.Context, first int) error {
	if err := w.createClassesAndTraits(ctx); err != nil {
		return err
	}
	if w.target.Native != nil {
		return w.buildNative(ctx, w.providers[first:])
	}
	for depth := 0; ; depth++ {
		var level []*provider
		for _, p := range w.providers[first:] {
			if p.depth == depth {
				level = append(level, p)
			}
		}
		if len(level) == 0 {
			return nil
		}
		if err := w.forEach(ctx, "making providers", len(level), func(c *connection, i int) error { return w.createProvider(c, level[i]) }); err != nil {
			return err
		}
	}
}

// createClassesAndTraits creates the custom classes and traits that the providers use.
func (w *fixture) createClassesAndTraits(ctx context.Context) error {
	known := map[string]bool{}
	for _, name := range append(w.classes, w.traits...) {
		known[name] = true
	}
	c := w.target.connect(ctx, 0, builderTimeout)
	defer c.close()
	declare := func(route, name string, names *[]string) error {
		if known[name] {
			return nil
		}
		known[name] = true
		*names = append(*names, name)
		_, err := c.expect(http.StatusCreated, request{http.MethodPut, route + name, nil})
		return err
	}
	for _, p := range w.providers {
		for class := range p.totals {
			if err := declare("/resource_classes/", w.class(class), &w.classes); err != nil {
				return err
			}
		}
		for _, trait := range p.traits {
			if !strings.HasPrefix(trait, classPrefix) {
				continue // a standard trait
			}
			if err := declare("/traits/", trait, &w.traits); err != nil {
				return err
			}
		}
	}
	return nil
}

type jsonObject = map[string]any

// inventory returns an inventory with the given total and the API's defaults.
func inventory(total int) jsonObject { return jsonObject{"total": total} }

func (w *fixture) inventories(p *provider) jsonObject {
	all := jsonObject{}
	for class, total := range p.totals {
		all[w.class(class)] = inventory(total)
	}
	return all
}

// send2xx sends a JSON body and accepts any 2xx status.
func (c *connection) send2xx(method, path string, body any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	r := request{method, path, b}
	a, err := c.call(r)
	if err == nil && a.status/100 != 2 {
		err = statusError(r, a)
	}
	return err
}

func (w *fixture) createProvider(c *connection, p *provider) error {
	body := jsonObject{"name": p.name, "uuid": p.uuid}
	if p.parent != "" {
		body["parent_provider_uuid"] = p.parent
	}
	if err := c.send2xx(http.MethodPost, "/resource_providers", body); err != nil {
		return err
	}
	providerPath, generation := "/resource_providers/"+p.uuid, 0
	if len(p.totals) > 0 {
		if err := c.send2xx(http.MethodPut, providerPath+"/inventories", jsonObject{"resource_provider_generation": generation, "inventories": w.inventories(p)}); err != nil {
			return err
		}
		generation++
	}
	if len(p.traits) > 0 {
		if err := c.send2xx(http.MethodPut, providerPath+"/traits", jsonObject{"resource_provider_generation": generation, "traits": p.traits}); err != nil {
			return err
		}
		generation++
	}
	if len(p.aggregates) > 0 {
		return c.send2xx(http.MethodPut, providerPath+"/aggregates", jsonObject{"resource_provider_generation": generation, "aggregates": p.aggregates})
	}
	return nil
}

func (w *fixture) buildNative(ctx context.Context, providers []*provider) error {
	for first := 0; first < len(providers); first += nativeBatch {
		var all []wire.PopulateProvider
		for _, p := range providers[first:min(first+nativeBatch, len(providers))] {
			n := wire.PopulateProvider{UUID: p.uuid, Name: p.name, Parent: p.parent, Traits: p.traits, Aggregates: p.aggregates,
				Inventories: map[string]wire.Inventory{}}
			for class, total := range p.totals {
				n.Inventories[w.class(class)] = wire.Inventory{Total: int64(total)}
			}
			all = append(all, n)
		}
		if _, err := w.target.Native.Populate(ctx, all...); err != nil {
			return fmt.Errorf("making providers: %w", err)
		}
		w.progress(fmt.Sprintf("making providers %d of %d", first+len(all), len(providers)))
	}
	return nil
}

// release deletes all claims on the fixture's providers.
func (w *fixture) release(ctx context.Context) error {
	var mu sync.Mutex
	generations := map[string]*int{} // by consumer
	err := w.forEach(ctx, "finding claims", len(w.providers), func(c *connection, i int) error {
		r := request{http.MethodGet, "/resource_providers/" + w.providers[i].uuid + "/allocations", nil}
		a, err := c.call(r)
		if err == nil && a.status == http.StatusNotFound {
			return nil // the provider was never created
		}
		if err == nil && a.status != http.StatusOK {
			err = statusError(r, a)
		}
		if err != nil {
			return err
		}
		var found struct {
			Allocations map[string]struct {
				Generation *int `json:"consumer_generation"`
			} `json:"allocations"`
		}
		if err := json.Unmarshal(a.body, &found); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for consumer, of := range found.Allocations {
			generations[consumer] = of.Generation
		}
		return nil
	})
	if err != nil {
		return err
	}
	var bodies []jsonObject
	for consumer, generation := range generations {
		if len(bodies) == 0 || len(bodies[len(bodies)-1]) == removeBatch {
			bodies = append(bodies, jsonObject{})
		}
		bodies[len(bodies)-1][consumer] = claimBody(jsonObject{}, generation)
	}
	return w.forEach(ctx, "removing claims, batch", len(bodies), func(c *connection, i int) error {
		b, err := json.Marshal(bodies[i])
		if err != nil {
			return err
		}
		r := request{http.MethodPost, "/allocations", b}
		a, err := c.call(r)
		switch {
		case err != nil || a.status == http.StatusNoContent:
			return err
		case a.status != http.StatusConflict:
			return statusError(r, a)
		}
		// On some services, concurrent batches conflict on a provider's generation. Delete one by one.
		for consumer := range bodies[i] {
			r := request{http.MethodDelete, "/allocations/" + consumer, nil}
			if a, err := c.call(r); err != nil {
				return err
			} else if a.status != http.StatusNoContent && a.status != http.StatusNotFound {
				return statusError(r, a)
			}
		}
		return nil
	})
}

// remove deletes the fixture. Its claims must have been released.
func (w *fixture) remove(ctx context.Context) error {
	deepest := 0
	for _, p := range w.providers {
		deepest = max(deepest, p.depth)
	}
	for depth := deepest; depth >= 0; depth-- {
		var level []string
		for _, p := range w.providers {
			if p.depth == depth {
				level = append(level, p.uuid)
			}
		}
		if err := w.removeEach(ctx, "removing providers", "/resource_providers/", level); err != nil {
			return err
		}
	}
	if err := w.removeEach(ctx, "removing traits", "/traits/", w.traits); err != nil {
		return err
	}
	return w.removeEach(ctx, "removing classes", "/resource_classes/", w.classes)
}

func (w *fixture) removeEach(ctx context.Context, what, route string, names []string) error {
	return w.forEach(ctx, what, len(names), func(c *connection, i int) error {
		r := request{http.MethodDelete, route + names[i], nil}
		a, err := c.call(r)
		if err == nil && a.status != http.StatusNoContent && a.status != http.StatusNotFound {
			err = statusError(r, a)
		}
		return err
	})
}

// claimBody returns the body of PUT /allocations/{consumer}, which is also one consumer's part of POST
// /allocations.
func claimBody(allocations jsonObject, generation *int) jsonObject {
	body := jsonObject{
		"allocations": allocations, "project_id": "bench-project", "user_id": "bench-user", "consumer_generation": nil, "consumer_type": "INSTANCE",
	}
	if generation != nil {
		body["consumer_generation"] = *generation
	}
	return body
}
