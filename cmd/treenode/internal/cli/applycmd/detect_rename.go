package applycmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/hardware"
	"github.com/treenode/treenode/transport/wire"
)

// alikeMax is how many trees are looked at for a host under another name.
const alikeMax = 20

// recognise refuses to make a provider anew that the cluster has under another name: a host that
// was renamed, here or there, and the devices that are named after it. Twice there, one piece of
// hardware would be claimed twice.
func (f *Farm) recognise(ctx context.Context) error {
	if !slices.ContainsFunc(f.Providers, func(p *plant) bool { return p.isNew }) {
		return nil
	}
	if err := f.byHardware(ctx); err != nil {
		return err
	}
	fresh := map[string]bool{}
	for _, p := range f.Providers {
		fresh[p.id] = fresh[p.id] || p.isNew
	}
	strangers, err := f.strangers()
	if err != nil {
		return err
	}
	rootsAsked := false
	for _, p := range f.Providers {
		d, err := f.tree.Data(p.id)
		if err != nil {
			return err
		}
		if !p.isNew || fresh[d.Parent] {
			continue
		}
		if d.Parent == "" && !rootsAsked {
			rootsAsked = true
			if err := f.loadAlike(ctx); err != nil {
				return err
			}
			if strangers, err = f.strangers(); err != nil {
				return err
			}
		}
		if len(strangers[d.Parent]) == 0 {
			continue
		}
		if err := f.deviceOfRenamed(p, d, strangers[d.Parent]); err != nil {
			return err
		}
		if err := f.renamedHost(ctx, p, d, strangers[d.Parent]); err != nil {
			return err
		}
	}
	return nil
}

// strangers are the providers that the file does not name, by their parents.
func (f *Farm) strangers() (map[string][]client.ProviderData, error) {
	all, err := f.tree.UUIDs("")
	if err != nil {
		return nil, err
	}
	found := map[string][]client.ProviderData{}
	for _, id := range all {
		if f.named[id] {
			continue
		}
		d, err := f.tree.Data(id)
		if err != nil {
			return nil, err
		}
		found[d.Parent] = append(found[d.Parent], d)
	}
	return found, nil
}

// loadAlike brings other trees that have as many providers as that of a new root.
func (f *Farm) loadAlike(ctx context.Context) error {
	sizes := map[int64]bool{}
	for _, p := range f.Providers {
		if p.isNew && p.Parent == "" {
			below, err := f.tree.UUIDs(p.id)
			if err != nil {
				return err
			}
			sizes[int64(len(below))] = true
		}
	}
	all, err := f.Session.Overview(ctx, "")
	if err != nil {
		return err
	}
	loaded := 0
	for i, name := range all.Names {
		if !sizes[all.Sizes[i]] || f.tree.Exists(name) {
			continue
		}
		if loaded++; loaded > alikeMax {
			return nil
		}
		if err := f.load(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// afterHost is what stands in a name behind that of a provider above.
func afterHost(name, above string) string {
	rest, is := strings.CutPrefix(name, above)
	if !is || rest == "" || !strings.ContainsAny(rest[:1], cmdutil.NameSeparators) {
		return ""
	}
	return rest
}

// deviceOfRenamed refuses a new device below a host that has it under the host's old name.
func (f *Farm) deviceOfRenamed(p *plant, d client.ProviderData, others []client.ProviderData) error {
	above, err := f.tree.Data(d.Parent)
	if d.Parent == "" || err != nil {
		return nil //nolint:nilerr // the parent is not loaded: nobody knows its name
	}
	rest := afterHost(d.Name, above.Name)
	if rest == "" {
		return nil
	}
	for _, o := range others {
		old, is := strings.CutSuffix(o.Name, rest)
		if !is || old == "" || old == above.Name || !sameAmounts(o.Inventories, d.Inventories) {
			continue
		}
		advice := render.ShellCommand("treenode provider rename", []string{old, above.Name}) + " --children"
		if now := cmp.Or(f.was[above.UUID], above.Name); now != old {
			advice = render.ShellCommand("treenode provider rename", []string{now, old}) + "\n  " + advice
		}
		return f.refuseTwice(p, fmt.Sprintf("%s has it under the host's old name, %s", above.Name, o.Name), o.Name,
			"Give what is below the host its new name first:\n  "+advice)
	}
	return nil
}

// renamedHost refuses a new host that the cluster has under another name, or seems to: the only
// one of the same build that a file leaves out which has what is around it. Where a file has no
// more than that host, it may well be another one, and that is only told.
func (f *Farm) renamedHost(ctx context.Context, p *plant, d client.ProviderData, others []client.ProviderData) error {
	own, err := f.build(d)
	if err != nil || len(own) == 0 {
		return err
	}
	var alike []client.ProviderData
	for _, o := range others {
		build, err := f.build(o)
		if err != nil {
			return err
		}
		if f.takesFrom(p, o) || maps.Equal(own, build) {
			alike = append(alike, o)
		}
	}
	if len(alike) == 0 || len(alike) > alikeMax {
		return nil
	}
	for _, o := range alike {
		if f.takesFrom(p, o) || f.wasCalled(ctx, o.UUID, d.Name) {
			return f.refuseTwice(p, "the cluster has it as "+o.Name+", its name by now", o.Name,
				"Write "+o.Name+" in the file, or give it its old name back:\n  "+render.ShellCommand("treenode provider rename", []string{o.Name, d.Name})+" --children")
		}
	}
	if len(alike) > 1 {
		return nil
	}
	o := alike[0]
	rename := render.ShellCommand("treenode provider rename", []string{o.Name, d.Name}) + " --children"
	if f.named[d.Parent] || f.namesBeside(d) { // the file has this part of the farm
		return f.refuseTwice(p, "it is new, and "+o.Name+", which has the same, is not in the file", o.Name, "If that is its old name:\n  "+rename)
	}
	if len(own) == 1 { // whatever has no devices below it is often like another
		return nil
	}
	f.notes = append(f.notes, fmt.Sprintf("%s is new, and has the same as %s, which is not in the file. If that is its old name, rename it instead: %s", d.Name, o.Name, rename))
	return nil
}

func (f *Farm) refuseTwice(p *plant, why, other, advice string) error {
	return cmdutil.Usagef("%w", p.at.Refuse("%s: %s. Nothing was changed: one piece of hardware would be there twice.\n%s\nIf both are there, name %s in the file, too.",
		p.Name, why, advice, other))
}

// build is what a provider and those below it have, by their names behind its own.
func (f *Farm) build(d client.ProviderData) (map[string]string, error) {
	all, err := f.tree.UUIDs(d.UUID)
	if err != nil {
		return nil, err
	}
	build := map[string]string{}
	for _, id := range all {
		part, err := f.tree.Data(id)
		if err != nil {
			return nil, err
		}
		if len(part.Inventories) > 0 {
			build[strings.TrimPrefix(part.Name, d.Name)] = amountsOf(part.Inventories)
		}
	}
	return build, nil
}

func amountsOf(inventories map[string]wire.Inventory) string {
	var b strings.Builder
	for _, class := range slices.Sorted(maps.Keys(inventories)) {
		fmt.Fprintf(&b, "%s=%d ", class, inventories[class].Total)
	}
	return b.String()
}

func sameAmounts(a, b map[string]wire.Inventory) bool { return amountsOf(a) == amountsOf(b) }

// takesFrom reports whether what stands below a new host in the file stands below another one
// of the same size in the cluster.
func (f *Farm) takesFrom(p *plant, o client.ProviderData) bool {
	d, err := f.tree.Data(p.id)
	if err != nil || len(d.Inventories) == 0 || !sameAmounts(d.Inventories, o.Inventories) {
		return false
	}
	return slices.ContainsFunc(f.Providers, func(c *plant) bool { return c.wasBelow == o.UUID && c.Parent == p.Name })
}

// namesBeside reports whether the file names others that stand beside a new provider already.
func (f *Farm) namesBeside(d client.ProviderData) bool {
	return slices.ContainsFunc(f.Providers, func(p *plant) bool {
		beside, err := f.tree.Data(p.id)
		return err == nil && !p.isNew && beside.Parent == d.Parent && sameAmounts(beside.Inventories, d.Inventories)
	})
}

// wasCalled asks the audit whether a provider had a name before. Who may not ask it is not told.
func (f *Farm) wasCalled(ctx context.Context, id, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, remote.AdviceTimeout)
	defer cancel()
	for r, err := range f.Session.History(ctx, id, time.Time{}) {
		if err != nil {
			return false
		}
		for _, c := range r.Changes {
			if c.Kind == "provider" && c.Field == "name" && c.Provider == id && c.Before == name {
				return true
			}
		}
	}
	return false
}

// byHardware refuses new providers with a serial number that the cluster knows.
func (f *Farm) byHardware(ctx context.Context) error {
	numbers := map[string]*plant{}
	for _, p := range f.Providers {
		for class, devices := range p.Resources {
			for _, d := range devices {
				if p.isNew && hardware.IsUnique(class, d.Identifier) {
					numbers[d.Identifier] = p
				}
			}
		}
	}
	if len(numbers) == 0 {
		return nil
	}
	check := func(filter client.ProviderFilter) error {
		for o, err := range f.Session.Client.Providers(ctx, filter) {
			if client.CodeOf(err) == wire.CodeClassNotFound {
				return nil
			}
			if err != nil {
				return err
			}
			for _, devices := range o.Resources {
				for _, d := range devices {
					if p := numbers[d.Identifier]; p != nil && f.keeps(o.UUID, d.Identifier) {
						return f.refuseTwice(p, "the cluster has it as "+o.Name+", with "+d.Identifier, o.Name,
							"If that is its old name:\n  "+render.ShellCommand("treenode provider rename", []string{o.Name, p.Name}))
					}
				}
			}
		}
		return nil
	}
	if len(numbers) > alikeMax {
		classes := map[string]bool{}
		for _, p := range numbers {
			for class := range p.Resources {
				classes[class] = true
			}
		}
		for _, class := range slices.Sorted(maps.Keys(classes)) {
			if err := check(client.ProviderFilter{ResourceClass: class}); err != nil {
				return err
			}
		}
		return nil
	}
	for _, number := range slices.Sorted(maps.Keys(numbers)) {
		if err := check(client.ProviderFilter{Device: number}); err != nil {
			return err
		}
	}
	return nil
}

// keeps reports whether a provider still has a device after the file was applied.
func (f *Farm) keeps(id, identifier string) bool {
	d, err := f.tree.Data(id)
	if err != nil {
		return !f.removed[id] // another tree's
	}
	for _, devices := range d.Resources {
		if slices.ContainsFunc(devices, func(d wire.Device) bool { return d.Identifier == identifier }) {
			return true
		}
	}
	return false
}
