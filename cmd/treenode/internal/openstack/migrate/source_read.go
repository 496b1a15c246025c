package migrate

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxPasses limits the passes over a source that keeps changing.
const maxPasses = 6

// Read is the result of reading a source.
type Read struct {
	Contents *Contents
	// Passes is the number of passes over the source. The last one found no change,
	// unless Unsettled is set.
	Passes int
	// Unsettled describes what still changed in the last pass, or is empty. If it
	// is set, Contents is not a consistent snapshot, and omits consumers whose
	// providers it lacks.
	Unsettled string
	// ClusterID is the source's ID if it is a treenode cluster, and empty otherwise.
	ClusterID string
}

// listedProvider is an entry of the provider list.
type listedProvider struct {
	path       string // the UUID as the source spells it
	uuid       string
	name       string
	parent     string
	generation uint64
}

// allocation is what one consumer holds on a provider, as the provider's
// allocations report it.
type allocation struct {
	generation uint64 // of the consumer
	resources  map[string]int64
}

func (h allocation) equal(o allocation) bool {
	return h.generation == o.generation && maps.Equal(h.resources, o.resources)
}

// sourceReader accumulates the content of a source over several passes.
type sourceReader struct {
	s  *Source
	mu sync.Mutex // guards the maps below

	order     []string // provider UUIDs in list order
	providers map[string]Provider
	claims    map[string]map[string]allocation // by provider, then consumer
	consumers map[string]Consumer
	paths     map[string]string   // each consumer's UUID as the source spells it
	spellings map[string][]string // every spelling of each consumer's UUID, sorted
}

// Read repeats passes over the source until one finds no change. That means every
// provider still has the generation, name and parent that it was read with, and
// every consumer's allocations agree with those of its providers.
func (s *Source) Read(ctx context.Context) (Read, error) {
	r := &sourceReader{
		s: s, providers: map[string]Provider{}, claims: map[string]map[string]allocation{},
		consumers: map[string]Consumer{}, paths: map[string]string{}, spellings: map[string][]string{},
	}
	classes, traits, err := r.readNames(ctx)
	if err != nil {
		return Read{}, err
	}
	result := Read{}
	if id := s.clusterID.Load(); id != nil {
		result.ClusterID = *id
	}
	for result.Passes = 1; ; result.Passes++ {
		changed, err := r.pass(ctx, result.Passes)
		if err != nil {
			return Read{}, err
		}
		newClasses, newTraits, err := r.readNames(ctx)
		if err != nil {
			return Read{}, err
		}
		if !slices.Equal(newClasses, classes) || !slices.Equal(newTraits, traits) {
			classes = newClasses
			traits = newTraits
			changed = append(changed, "resource classes or traits")
		}
		// The first pass reports everything as changed, unless the source is empty.
		if len(changed) == 0 {
			break
		}
		if result.Passes == maxPasses {
			result.Unsettled = strings.Join(changed, ", ")
			break
		}
	}
	result.Contents, err = r.contents(classes, traits)
	if err != nil {
		return Read{}, err
	}
	result.Contents.Faults, err = r.faults(ctx)
	return result, err
}

func (r *sourceReader) readNames(ctx context.Context) (classes, traits []string, err error) {
	var c struct {
		Classes []struct {
			Name string `json:"name"`
		} `json:"resource_classes"`
	}
	var t struct {
		Traits []string `json:"traits"`
	}
	if err := r.s.get(ctx, "/resource_classes", &c); err != nil {
		return nil, nil, err
	}
	if err := r.s.get(ctx, "/traits?name=startswith:"+customPrefix, &t); err != nil {
		return nil, nil, err
	}
	for _, item := range c.Classes {
		classes = append(classes, item.Name)
	}
	classes, traits = customOnly(classes), customOnly(t.Traits)
	slices.Sort(classes)
	slices.Sort(traits)
	return classes, traits, nil
}

// pass compares the source with what was read so far, rereads what differs, and
// returns a description of the changes.
func (r *sourceReader) pass(ctx context.Context, pass int) (changed []string, err error) {
	list, err := r.list(ctx)
	if err != nil {
		return nil, err
	}
	var done, reread atomic.Int64
	if err := forEachParallel(ctx, r.s.concurrency, list, func(ctx context.Context, l listedProvider) error {
		fresh, err := r.readProvider(ctx, l)
		if fresh {
			reread.Add(1)
		}
		r.s.progress(fmt.Sprintf("reading the source, pass %d: provider %d of %d", pass, done.Add(1), len(list)))
		return err
	}); err != nil {
		return nil, err
	}
	gone := r.dropVanished(list)
	stale := r.staleConsumers()
	done.Store(0)
	if err := forEachParallel(ctx, r.s.concurrency, stale, func(ctx context.Context, consumer string) error {
		r.s.progress(fmt.Sprintf("reading the source, pass %d: consumer %d of %d", pass, done.Add(1), len(stale)))
		return r.readConsumer(ctx, consumer)
	}); err != nil {
		return nil, err
	}
	for what, n := range map[string]int{"provider": int(reread.Load()), "vanished provider or consumer": gone, "consumer": len(stale)} {
		if n > 0 {
			changed = append(changed, phrase.Count(n, what))
		}
	}
	slices.Sort(changed)
	return changed, nil
}

func (r *sourceReader) list(ctx context.Context) ([]listedProvider, error) {
	var resp struct {
		Providers []struct {
			UUID       string  `json:"uuid"`
			Name       string  `json:"name"`
			Generation uint64  `json:"generation"`
			Parent     *string `json:"parent_provider_uuid"`
		} `json:"resource_providers"`
	}
	if err := r.s.get(ctx, "/resource_providers", &resp); err != nil {
		return nil, err
	}
	list := make([]listedProvider, len(resp.Providers))
	for i, p := range resp.Providers {
		l := listedProvider{path: p.UUID, name: p.Name, generation: p.Generation}
		var err error
		l.uuid, err = canonicalUUID(p.UUID)
		if err != nil {
			return nil, fmt.Errorf("provider %q: %w", p.Name, err)
		}
		if p.Parent != nil {
			l.parent, err = canonicalUUID(*p.Parent)
			if err != nil {
				return nil, fmt.Errorf("parent of provider %q: %w", p.Name, err)
			}
		}
		list[i] = l
	}
	return list, nil
}

// readProvider reads a provider's allocations. It also reads the details if the
// provider is new, or its generation, name or parent changed.
func (r *sourceReader) readProvider(ctx context.Context, l listedProvider) (fresh bool, err error) {
	base := "/resource_providers/" + url.PathEscape(l.path)
	r.mu.Lock()
	known, had := r.providers[l.uuid]
	r.mu.Unlock()
	if !had || known.Generation != l.generation || known.Name != l.name || known.Parent != l.parent {
		p := Provider{UUID: l.uuid, Name: l.name, Parent: l.parent, Used: known.Used}
		if err := r.readDetails(ctx, base, &p); err != nil {
			if isNotFound(err) { // deleted: the next pass will not list it
				return true, nil
			}
			return false, err
		}
		fresh = true
		r.mu.Lock()
		r.providers[l.uuid] = p
		r.mu.Unlock()
	}
	claims, err := r.readAllocations(ctx, base)
	if isNotFound(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	r.mu.Lock()
	before, counted := r.claims[l.uuid]
	r.claims[l.uuid] = claims
	r.mu.Unlock()
	if counted && maps.EqualFunc(before, claims, allocation.equal) {
		return fresh, nil
	}
	// Deleting a consumer does not change the provider's generation. Read usage
	// after the allocations, so that it is not older than they are.
	used, err := r.readUsages(ctx, base)
	if isNotFound(err) {
		return true, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.providers[l.uuid]
	p.Used = used
	r.providers[l.uuid] = p
	return fresh, err
}

// readDetails reads a provider's inventories, traits and aggregates. It keeps the
// generation from the first response, so a change between requests makes the next
// pass read the provider again.
func (r *sourceReader) readDetails(ctx context.Context, base string, p *Provider) error {
	var inventories struct {
		Generation  uint64               `json:"resource_provider_generation"`
		Inventories map[string]Inventory `json:"inventories"`
	}
	if err := r.s.get(ctx, base+"/inventories", &inventories); err != nil {
		return err
	}
	p.Generation, p.Inventories = inventories.Generation, inventories.Inventories
	var traits struct {
		Traits []string `json:"traits"`
	}
	if err := r.s.get(ctx, base+"/traits", &traits); err != nil {
		return err
	}
	p.Traits = traits.Traits
	var aggregates struct {
		Aggregates []string `json:"aggregates"`
	}
	if err := r.s.get(ctx, base+"/aggregates", &aggregates); err != nil {
		return err
	}
	for _, a := range aggregates.Aggregates {
		u, err := canonicalUUID(a)
		if err != nil {
			return fmt.Errorf("aggregate of provider %q: %w", p.Name, err)
		}
		p.Aggregates = append(p.Aggregates, u)
	}
	return nil
}

// readUsages returns the usage that the source reports for each class of a
// provider.
func (r *sourceReader) readUsages(ctx context.Context, base string) (map[string]int64, error) {
	var resp struct {
		Usages map[string]int64 `json:"usages"`
	}
	err := r.s.get(ctx, base+"/usages", &resp)
	maps.DeleteFunc(resp.Usages, func(_ string, used int64) bool { return used == 0 })
	return resp.Usages, err
}

func (r *sourceReader) readAllocations(ctx context.Context, base string) (map[string]allocation, error) {
	var resp struct {
		Allocations map[string]struct {
			Generation uint64           `json:"consumer_generation"`
			Resources  map[string]int64 `json:"resources"`
		} `json:"allocations"`
	}
	if err := r.s.get(ctx, base+"/allocations", &resp); err != nil {
		return nil, err
	}
	claims := make(map[string]allocation, len(resp.Allocations))
	for path, a := range resp.Allocations {
		consumer, err := canonicalUUID(path)
		if err != nil {
			return nil, fmt.Errorf("consumer of %s: %w", base, err)
		}
		claims[consumer] = allocation{a.Generation, a.Resources}
		r.mu.Lock()
		r.paths[consumer] = path
		if at, present := slices.BinarySearch(r.spellings[consumer], path); !present {
			r.spellings[consumer] = slices.Insert(r.spellings[consumer], at, path)
		}
		r.mu.Unlock()
	}
	return claims, nil
}

// dropVanished drops providers that are no longer listed and consumers that no
// provider reports, and returns their number.
func (r *sourceReader) dropVanished(list []listedProvider) (gone int) {
	present := make(map[string]bool, len(list))
	r.order = r.order[:0]
	for _, l := range list {
		present[l.uuid] = true
		r.order = append(r.order, l.uuid)
	}
	count := len(r.providers) + len(r.consumers)
	maps.DeleteFunc(r.providers, func(u string, _ Provider) bool { return !present[u] })
	maps.DeleteFunc(r.claims, func(u string, _ map[string]allocation) bool { return !present[u] })
	reported := r.allocationsByConsumer()
	maps.DeleteFunc(r.consumers, func(u string, _ Consumer) bool { return reported[u] == nil })
	return count - len(r.providers) - len(r.consumers)
}

// allocationsByConsumer returns the allocations that providers report, by consumer
// and then provider.
func (r *sourceReader) allocationsByConsumer() map[string]map[string]allocation {
	reported := map[string]map[string]allocation{}
	for provider, claims := range r.claims {
		for consumer, h := range claims {
			if reported[consumer] == nil {
				reported[consumer] = map[string]allocation{}
			}
			reported[consumer][provider] = h
		}
	}
	return reported
}

// staleConsumers returns the consumers that are unread, or that differ from what
// their providers now report.
func (r *sourceReader) staleConsumers() []string {
	var stale []string
	for consumer, reported := range r.allocationsByConsumer() {
		known, had := r.consumers[consumer]
		upToDate := had && len(known.Allocations) == len(reported)
		for _, a := range known.Allocations {
			h, ok := reported[a.Provider]
			upToDate = upToDate && ok && h.equal(allocation{known.Generation, a.Resources})
		}
		if !upToDate {
			stale = append(stale, consumer)
		}
	}
	slices.Sort(stale)
	return stale
}

func (r *sourceReader) readConsumer(ctx context.Context, consumer string) error {
	var resp struct {
		Allocations orderedAllocations `json:"allocations"`
		Project     string             `json:"project_id"`
		User        string             `json:"user_id"`
		Type        string             `json:"consumer_type"`
		Generation  uint64             `json:"consumer_generation"`
	}
	r.mu.Lock()
	path := r.paths[consumer]
	r.mu.Unlock()
	if err := r.s.get(ctx, "/allocations/"+url.PathEscape(path), &resp); err != nil {
		return err
	}
	c := Consumer{
		UUID: consumer, Project: resp.Project, User: resp.User, Type: resp.Type,
		Generation: resp.Generation, Allocations: resp.Allocations,
	}
	if c.Type == typeNone {
		c.Type = ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(c.Allocations) == 0 { // deleted since it was listed
		delete(r.consumers, consumer)
		return nil
	}
	r.consumers[consumer] = c
	return nil
}

// typeNone is the type that Placement shows for a consumer without one.
const typeNone = "unknown"

// contents assembles the result of all passes.
func (r *sourceReader) contents(classes, traits []string) (*Contents, error) {
	c := &Contents{ResourceClasses: classes, Traits: traits, HidesConditions: true}
	for _, u := range r.order {
		if p, ok := r.providers[u]; ok {
			c.Providers = append(c.Providers, p)
		}
	}
	for _, consumer := range r.consumers {
		if !slices.ContainsFunc(consumer.Allocations, func(a wire.Allocation) bool {
			_, ok := r.providers[a.Provider]
			return !ok
		}) {
			c.Consumers = append(c.Consumers, consumer)
		}
	}
	return c, c.normalize()
}

// orderedAllocations decodes a consumer's allocations in the order of the JSON
// object's keys, because clients compare the order.
type orderedAllocations []wire.Allocation

// UnmarshalJSON implements json.Unmarshaler.
func (o *orderedAllocations) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return fmt.Errorf("the allocations are not a JSON object: %w", err)
	}
	*o = nil
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return err
		}
		var item struct {
			Resources map[string]int64 `json:"resources"`
		}
		if err := d.Decode(&item); err != nil {
			return err
		}
		text, _ := key.(string) // an object key is always a string
		provider, err := canonicalUUID(text)
		if err != nil {
			return err
		}
		*o = append(*o, wire.Allocation{Provider: provider, Resources: item.Resources})
	}
	return nil
}
