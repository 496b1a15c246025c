package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/transport/wire"
)

// plan computes the desired state of the host's tree.
type plan struct {
	ctx        context.Context
	client     *client.Client
	tree       *client.Tree
	machine    *hardware.Machine
	system     System
	root       string // the host's UUID in the cluster; empty for a new host
	parent     string // the UUID of the host's parent; empty for a root
	wanted     []wire.PopulateProvider
	components []*component // the entries of wanted, except the host
	stored     []*storedProvider
	notes      []string
	// below has all stored descendants of the host, by UUID.
	below map[string]client.ProviderData
	// checkUUIDs means that the cluster is asked whether the UUID of each new provider is free. That
	// takes a request each, so it is done only after a failed attempt.
	checkUUIDs bool
	// used caches the claimed amounts by provider and class. It is loaded on first
	// use.
	used map[string]map[string]int64
	// displaced holds, by class, the amounts claimed on hardware that is gone.
	displaced map[string]int64
	// settings holds the operator settings by provider and class.
	settings map[string]map[string]operatorSettings
	// legacy means that the host was last published by an agent that did not
	// preserve operator settings.
	legacy bool
	// noCordons means that the agent cannot add cordons.
	noCordons bool
	// once means that no other pass will follow.
	once bool
	// provisional means that new GPUs are published as unusable only until they have their cordons.
	provisional bool
	cordons     cordonChanges
	unclaimed   unclaimed
}

// desiredProviders returns the host's desired tree: the detected hardware, followed
// by the retained providers.
func (p *plan) desiredProviders() ([]wire.PopulateProvider, error) {
	p.displaced, p.settings = map[string]int64{}, map[string]map[string]operatorSettings{}
	if err := p.matchComponents(); err != nil {
		return nil, err
	}
	p.completeGPUs()
	if err := p.assignUUIDs(); err != nil {
		return nil, err
	}
	p.postponeMoves()
	if err := p.withholdRepartitioned(); err != nil {
		return nil, err
	}
	retained, err := p.retainedProviders()
	if err != nil {
		return nil, err
	}
	if err := p.withholdAmbiguous(retained); err != nil {
		return nil, err
	}
	if err := p.findUnclaimed(); err != nil {
		return nil, err
	}
	p.planCordons()
	hostProvider, err := p.buildHost()
	if err != nil {
		return nil, err
	}
	list := []wire.PopulateProvider{hostProvider}
	for _, w := range p.components {
		list = append(list, w.PopulateProvider)
	}
	for i, w := range list {
		// A retry reuses the originals.
		list[i].Inventories = maps.Clone(w.Inventories)
		list[i].Resources = maps.Clone(w.Resources)
		if !p.tree.Exists(w.UUID) {
			continue
		}
		current, err := p.tree.Data(w.UUID)
		if err != nil {
			return nil, err
		}
		list[i], err = p.merge(list[i], current)
		if err != nil {
			return nil, err
		}
	}
	if err := p.reserveDisplaced(list); err != nil {
		return nil, err
	}
	p.writeNotes(&list[0], agentVersionNote)
	for i, w := range p.components {
		provider := &list[i+1]
		if w.withheld {
			provider.Inventories = reserveAll(provider.Inventories)
		}
		if w.stored != nil && w.stored.renamed {
			p.writeNotes(provider, noteLocation+":"+w.part)
		} else {
			p.writeNotes(provider)
		}
	}
	return append(list, retained...), nil
}

// buildHost returns the host's own provider, with its parent and computeNodeTrait.
func (p *plan) buildHost() (wire.PopulateProvider, error) {
	hostProvider := p.wanted[0]
	hostProvider.Parent = p.parent
	if !p.tree.Exists(hostProvider.UUID) {
		return Marked(hostProvider), nil
	}
	current, err := p.tree.Data(hostProvider.UUID)
	return markExisting(hostProvider, current), err
}

// merge adds the operator's data from current to the detected provider w.
func (p *plan) merge(w wire.PopulateProvider, current client.ProviderData) (wire.PopulateProvider, error) {
	inventories, err := p.mergeInventories(w, current)
	if err != nil {
		return w, err
	}
	resources := map[string][]wire.Device{}
	for class, devices := range current.Resources {
		if !ownsClass(class) {
			resources[class] = devices
		}
	}
	maps.Copy(resources, w.Resources)
	// Keep identifiers that are visible only while a driver is loaded.
	kinds := map[string]bool{}
	for _, id := range idsOf(w.Resources) {
		kinds[kindOf(id)] = true
	}
	for _, d := range current.Resources[hardware.ClassID] {
		if !kinds[kindOf(d.Identifier)] && !isNote(d.Identifier) {
			resources[hardware.ClassID] = append(slices.Clone(resources[hardware.ClassID]), d)
		}
	}
	traits := slices.Clone(w.Traits)
	for _, trait := range current.Traits {
		if isOperatorTrait(current, trait) && !slices.Contains(traits, trait) {
			traits = append(traits, trait)
		}
	}
	w.Inventories = inventories
	w.Resources = resources
	w.Traits = traits
	return w, nil
}

// mergeInventories returns the inventories of an existing provider, with totals
// from the machine and all other settings from the operator.
func (p *plan) mergeInventories(w wire.PopulateProvider, current client.ProviderData) (map[string]wire.Inventory, error) {
	inventories := make(map[string]wire.Inventory, len(w.Inventories))
	for class, i := range w.Inventories {
		if _, had := current.Inventories[class]; had {
			var err error
			if i, err = p.applyOperatorSettings(current, class, i); err != nil {
				return nil, err
			}
		}
		inventories[class] = i
	}
	device := model(w.Traits, nil) != ""
	for class, old := range current.Inventories {
		if _, wanted := w.Inventories[class]; wanted {
			continue
		}
		if !ownsClass(class) {
			inventories[class] = old
			continue
		}
		used, err := p.usedOf(current.UUID, class)
		if err != nil {
			return nil, err
		}
		settings, err := p.operatorSettingsOf(current, class, 0, true)
		if err != nil {
			return nil, err
		}
		switch {
		case used > 0:
			p.addNote("%s of %s is gone from the machine; its inventory stays while it is in use (used: %d)", class, current.Name, used)
			p.recordDisplaced(class, used, old)
		case !settings.customized(old):
			continue
		}
		// The device now has another class, but it is still in use or out of
		// service.
		if device && (used > 0 || settings.allReserved) {
			inventories = reserveAll(inventories)
		}
		p.recordSettings(current.UUID, class, settings)
		old.Reserved = old.Total
		inventories[class] = old
	}
	return inventories, nil
}

// usedOf returns the amount claimed from an inventory. A removal based on this
// value is safe, because the commit checks the provider's generation, which every
// claim increments.
func (p *plan) usedOf(id, class string) (int64, error) {
	if p.used != nil {
		return p.used[id][class], nil
	}
	resp, err := p.client.Subtree(p.ctx, p.root)
	if err != nil {
		return 0, err
	}
	if resp.Next != "" {
		return 0, errors.New("the host has too many providers for the agent to read; remove those that are not needed")
	}
	p.used = map[string]map[string]int64{}
	for _, provider := range resp.Providers {
		p.used[provider.UUID] = map[string]int64{}
		for name, i := range provider.Inventories {
			p.used[provider.UUID][name] = i.Used
		}
	}
	return p.used[id][class], nil
}

func (p *plan) addNote(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
	slices.SortFunc(p.notes, strings.Compare)
}
