package applycmd

import (
	"fmt"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/wire"
)

// unmarkedNotes returns warnings if a claim could span several of the file's hosts because none is
// marked as a machine.
func (f *Farm) unmarkedNotes() []string {
	var lines []string
	below := map[string][]string{} // hosts by the UUID of their parent
	var parents []string
	for _, p := range f.Providers {
		d, err := f.tree.Data(p.id)
		if err != nil {
			continue // --prune has removed it
		}
		if slices.Contains(d.Traits, "HW_NUMA_ROOT") || !isHost(d.Inventories) || d.Parent == "" {
			continue
		}
		if below[d.Parent] == nil {
			parents = append(parents, d.Parent)
		}
		below[d.Parent] = append(below[d.Parent], d.Name)
	}
	marked := map[string]bool{}
	for _, id := range parents {
		if len(below[id]) < 2 || len(lines) == search.MaxRemarks || f.isMarked(id, marked) {
			continue
		}
		parent, err := f.tree.Data(id)
		if err == nil && !isHost(parent.Inventories) {
			lines = append(lines, fmt.Sprintf("no provider in %s is marked as a machine, so one claim may span several hosts. To mark the machines: %s", parent.Name, f.Session.WithConnection(search.MarkCommand(below[id]))))
		}
	}
	return lines
}

// isHost reports whether the inventories include CPU or memory.
func isHost(inventories map[string]wire.Inventory) bool {
	for _, class := range []string{"VCPU", "PCPU", "MEMORY_MB"} {
		if _, ok := inventories[class]; ok {
			return true
		}
	}
	return false
}

// isMarked reports whether any provider in the same tree is marked as a machine. It adds the result for
// all of the tree's providers to known, so that each tree is read once.
func (f *Farm) isMarked(id string, known map[string]bool) bool {
	if marked, ok := known[id]; ok {
		return marked
	}
	all, err := f.tree.UUIDsInTree(id)
	marked := err != nil || slices.ContainsFunc(all, func(id string) bool {
		d, err := f.tree.Data(id)
		return err == nil && isMachine(d.Traits)
	})
	for _, member := range all {
		known[member] = marked
	}
	return marked
}

// isMachine reports whether traits mark a provider as one machine.
func isMachine(traits []string) bool {
	return machinemark.IsMarked(func(name string) bool { return slices.Contains(traits, name) })
}
