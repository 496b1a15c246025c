package agent

import (
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// partSuffix returns the end of the name of a MIG instance or partition, such as
// "_mig2", or "" for any other provider.
func partSuffix(part string) string {
	if match := partPattern.FindStringSubmatch(part); match != nil {
		return match[2]
	}
	return ""
}

// gpuTraitsOf returns the GPU traits that an agent wrote. Operators may set others
// with the same prefixes.
func gpuTraitsOf(current client.ProviderData) []string {
	if text, ok := noteOf(current, gpuTraitsNote); ok || len(current.Resources[gpu.RecordClass]) == 0 {
		return strings.Fields(text)
	}
	// The note is missing, because an older agent removed it. Assume that the agent wrote them all.
	return slices.DeleteFunc(slices.Clone(current.Traits), func(t string) bool { return !gpu.IsTrait(t) })
}

// isOperatorTrait reports whether an operator owns a trait of current.
func isOperatorTrait(current client.ProviderData, trait string) bool {
	return !ownsTrait(trait) && !slices.Contains(gpuTraitsOf(current), trait)
}

// storedFacts returns the GPU facts that an agent last published.
func storedFacts(current client.ProviderData) gpu.Facts {
	for _, record := range current.Resources[gpu.RecordClass] {
		return gpu.Read(gpuTraitsOf(current), record.Identifier, record.Metadata)
	}
	return gpu.Facts{}
}

// completeGPUs sets the facts to publish for each GPU.
func (p *plan) completeGPUs() {
	for _, w := range p.components { // keepInstances appends components, which this loop skips
		if w.gpu == nil || len(w.Resources[gpu.RecordClass]) == 0 {
			continue
		}
		hidesInstances := w.gpu.Incomplete || w.gpu.Driverless || !w.gpu.Fault.IsZero()
		switch {
		case w.stored == nil:
			p.setFacts(w, w.gpu.Facts)
		case hidesInstances && p.keepInstances(w):
		default:
			p.setFacts(w, completeFacts(w.gpu, w.stored.ProviderData))
		}
	}
	for _, w := range p.components {
		if len(w.Resources[gpu.RecordClass]) > 0 {
			traits := slices.DeleteFunc(slices.Sorted(slices.Values(w.Traits)), func(t string) bool { return !gpu.IsTrait(t) })
			w.Resources = maps.Clone(w.Resources)
			w.Resources[hardware.ClassID] = append(slices.Clone(w.Resources[hardware.ClassID]), wire.Device{Identifier: gpuTraitsNote, Metadata: strings.Join(traits, " ")})
		}
	}
}

// completeFacts fills in the facts that cannot be read now from those published earlier.
func completeFacts(g *hardware.GPUDevice, current client.ProviderData) gpu.Facts {
	facts, old := g.Facts, storedFacts(current)
	facts.Fault = faultOf(g, old)
	// A card keeps its model and memory while it is lost or a virtual machine has it.
	if (g.Incomplete || facts.Unusable != "") && facts.MemoryMiB == 0 && old.Model != "" {
		facts.Model, facts.MemoryMiB = old.Model, old.MemoryMiB
	}
	if g.Incomplete {
		facts.Index = old.Index
	}
	if facts.Unusable == hardware.NoUUID && valueOf(idsOf(current.Resources), hardware.KindGPU) != "" {
		facts.Unusable = ""
	}
	// Only nvidia-smi can tell that a state which it reported is over.
	if g.Incomplete && facts.Unusable == "" && (old.Index != "" || isUnreachable(old.Unusable)) {
		facts.Unusable = old.Unusable
	}
	if g.LinkUnknown {
		facts.Link = old.Link
	}
	return facts
}

// keepInstances treats a card's published MIG instances as present, and reports
// whether it has any.
func (p *plan) keepInstances(card *component) bool {
	found := false
	for _, k := range p.partsOf(card) {
		missing := k.Cordon != nil && k.Cordon.Reason == reasonMissing
		if missing || reservedByAgent(k.ProviderData) || strings.Contains(k.part, goneSeparator) {
			continue
		}
		facts, suffix := storedFacts(k.ProviderData), partSuffix(k.part)
		facts.Fault = faultOf(&hardware.GPUDevice{Fault: card.gpu.Fault, Incomplete: true, Driverless: card.gpu.Driverless}, facts)
		w := &component{part: card.part + suffix, stored: k, matchedByID: true, gpu: &hardware.GPUDevice{Facts: facts, Utilization: -1, Incomplete: true}}
		w.PopulateProvider = wire.PopulateProvider{
			UUID: k.UUID, Name: card.Name + suffix, Parent: card.UUID, Traits: []string{model(card.Traits, nil)},
			Inventories: map[string]wire.Inventory{gpu.Class: {Total: 1, MaxUnit: 1}},
			Resources:   map[string][]wire.Device{gpu.Class: k.Resources[gpu.Class]},
		}
		p.setFacts(w, facts)
		k.component, found = w, true
		p.components = append(p.components, w)
	}
	if found {
		hardware.SetFacts(&card.PopulateProvider, nil)
		card.Inventories = map[string]wire.Inventory{}
		delete(card.Resources, gpu.Class) // safe to modify, because SetFacts copied the map
	}
	return found
}

// partsOf returns the stored MIG instances or partitions of a card that match no
// detected hardware.
func (p *plan) partsOf(card *component) []*storedProvider {
	var parts []*storedProvider
	for _, k := range p.stored {
		if card.stored != nil && k.Parent == card.stored.UUID && k.component == nil && partSuffix(k.part) != "" {
			parts = append(parts, k)
		}
	}
	return parts
}

// withholdRepartitioned keeps a repartitioned card from being allocated twice. While a claim on its
// previous layout lasts, the new parts are not published, and a card that is whole again is taken out
// of service.
func (p *plan) withholdRepartitioned() error {
	withheld := map[string]bool{} // by the card's UUID
	for _, card := range p.components {
		if card.gpu == nil || card.stored == nil {
			continue
		}
		blocker, err := p.previousLayoutInUse(card)
		if err != nil {
			return err
		}
		if blocker == "" {
			continue
		}
		withheld[card.UUID] = true
		if _, whole := card.Inventories[gpu.Class]; whole {
			card.outOfService = reasonRepartitioned + blocker
		}
		p.addNote("%s was repartitioned: its new partitions are not offered while %s is claimed or reserved", card.Name, blocker)
	}
	p.components = slices.DeleteFunc(p.components, func(w *component) bool { return w.stored == nil && withheld[w.Parent] })
	return nil
}

// previousLayoutInUse returns the name of a claimed or reserved device that the card
// no longer has, or "".
func (p *plan) previousLayoutInUse(card *component) (string, error) {
	gone := p.partsOf(card)
	_, wasWhole := card.stored.Inventories[gpu.Class]
	if _, isWhole := card.Inventories[gpu.Class]; wasWhole && !isWhole && len(card.Inventories) == 0 {
		gone = append(gone, card.stored)
	}
	for _, k := range gone {
		if free, err := p.isFree(k); err != nil || !free {
			return k.Name, err
		}
	}
	return "", nil
}

// offeredGPUs returns the detected GPUs that have a PGPU, by provider UUID.
func (p *plan) offeredGPUs() map[string]*hardware.GPUDevice {
	all := map[string]*hardware.GPUDevice{}
	for _, w := range p.components {
		if _, offered := w.Inventories[gpu.Class]; offered && w.gpu != nil {
			all[w.UUID] = w.gpu
		}
	}
	return all
}
