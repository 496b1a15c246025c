package agent

import (
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/transport/wire"
)

// Kinds of notes. The agent stores its own state as devices of class hardware.ClassID,
// next to the hardware identifiers. Without notes it could not distinguish its own
// changes from an operator's.
const (
	// noteAgentVersion is on a host published by an agent that preserves operator
	// settings. Older agents overwrote `reserved`.
	noteAgentVersion = "agent"
	agentVersionNote = noteAgentVersion + ":2"
	// gpuTraitsNote lists, as metadata, the GPU traits that the agent wrote.
	gpuTraitsNote = noteAgentVersion + ":gpu_traits"
	// movedNote is on a provider whose parent is no longer the one that it has in the machine; see
	// postponeMoves.
	movedNote = noteAgentVersion + ":moved"
	// noteLocation records the hardware location of a provider that an operator
	// renamed.
	noteLocation = "place"
	// noteReserved records, per class, the agent's share of `reserved` as metadata.
	// Without this note, a reservation equal to the total means "reserve
	// everything".
	noteReserved = "reserved"
	// noteMaxUnit records, per class, that the operator set max_unit although it
	// currently equals the total.
	noteMaxUnit = "max_unit"
)

func isNote(id string) bool {
	switch kindOf(id) {
	case noteAgentVersion, noteLocation, noteReserved, noteMaxUnit:
		return true
	default:
		return false
	}
}

// noteOf returns the metadata of a note.
func noteOf(current client.ProviderData, id string) (text string, ok bool) {
	for _, d := range current.Resources[hardware.ClassID] {
		if d.Identifier == id {
			return d.Metadata, true
		}
	}
	return "", false
}

// locationOf returns the location recorded on a renamed provider, or "".
func locationOf(current client.ProviderData) string {
	for _, d := range current.Resources[hardware.ClassID] {
		if location, ok := strings.CutPrefix(d.Identifier, noteLocation+":"); ok {
			return location
		}
	}
	return ""
}

// writeNotes replaces the notes in w's devices with those it needs now, plus extra.
// It leaves gpuTraitsNote and movedNote, which completeGPUs and postponeMoves write.
func (p *plan) writeNotes(w *wire.PopulateProvider, extra ...string) {
	ids := slices.DeleteFunc(slices.Clone(w.Resources[hardware.ClassID]), func(d wire.Device) bool {
		return isNote(d.Identifier) && d.Identifier != gpuTraitsNote && d.Identifier != movedNote
	})
	for _, id := range extra {
		ids = append(ids, wire.Device{Identifier: id})
	}
	for class, i := range w.Inventories {
		if !ownsClass(class) {
			continue
		}
		settings := p.settings[w.UUID][class]
		agentReserved := i.Reserved - settings.reserved
		looksAllReserved := settings.reserved > 0 && i.Reserved == i.Total && !settings.allReserved
		if agentReserved != 0 || looksAllReserved {
			ids = append(ids, wire.Device{Identifier: noteReserved + ":" + class, Metadata: strconv.FormatInt(agentReserved, 10)})
		}
		if settings.maxUnit && i.MaxUnit == i.Total {
			ids = append(ids, wire.Device{Identifier: noteMaxUnit + ":" + class})
		}
	}
	if len(ids) == 0 {
		delete(w.Resources, hardware.ClassID)
		return
	}
	if w.Resources == nil {
		w.Resources = map[string][]wire.Device{}
	}
	w.Resources[hardware.ClassID] = ids
}
