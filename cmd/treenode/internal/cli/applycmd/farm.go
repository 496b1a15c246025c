package applycmd

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/transport/wire"
)

// Farm is a file of providers on its way into the trees that there are.
type Farm struct {
	Session *remote.Session
	tree    *client.Tree
	prune   bool

	// missing are names that nothing has, and there, if not nil, all that anything has.
	missing, there map[string]bool

	Providers []*plant
	named     map[string]bool // providers of the file, by UUID
	// aggregates has the UUID of each name that the file uses; newAggregates are the
	// names that nothing had.
	aggregates    map[string]string
	newAggregates []string
	// was has the names that providers of the file have in the cluster, and removed what
	// --prune takes away, by UUID.
	was     map[string]string
	removed map[string]bool
	// kept is what the file does not name, unsaid what it has no part for, and notes what looks
	// like a slip.
	kept, unsaid, notes []string
	// aggregateNames are those of the cluster, by UUID, once somebody wants to know.
	aggregateNames map[string]string
}

// plant is one provider of the file.
type plant struct {
	UUID        string                    `yaml:"uuid"`
	Name        string                    `yaml:"name"`
	Parent      string                    `yaml:"parent"`
	Inventories map[string]document.Value `yaml:"inventories"`
	Traits      []string                  `yaml:"traits"`
	Aggregates  []string                  `yaml:"aggregates"`
	Resources   map[string][]wire.Device  `yaml:"resources"`
	Children    []document.Value          `yaml:"children"`

	at document.Value
	id string // its UUID in the tree
	// isNew says that the cluster has no such provider, wasBelow below which one it has it.
	isNew    bool
	wasBelow string
}

// Read adds the providers of the file at path.
func (f *Farm) Read(path string) error {
	var file struct {
		Providers []document.Value `yaml:"providers"`
	}
	if err := cmdutil.ReadFile(f.Session.Cmd, path, &file); err != nil {
		return err
	}
	if len(file.Providers) == 0 {
		return cmdutil.Usagef("%s: providers: at least one is needed", fileName(f.Session, path))
	}
	return f.add(file.Providers, nil)
}

// add takes providers and their children, parents first.
func (f *Farm) add(list []document.Value, parent *plant) error {
	for _, at := range list {
		p := &plant{at: at}
		if err := at.Into(p); err != nil {
			if keys, failed := at.Keys(); failed == nil {
				for key := range keys {
					if key == "generation" {
						return cmdutil.Usagef("%w\nThat is a list of what there is. \"treenode farm\" writes it as a file for \"treenode apply\".", err)
					}
				}
			}
			return cmdutil.Usagef("%w", err)
		}
		if p.Name == "" {
			return cmdutil.Usagef("%w", at.Refuse("a provider needs a name"))
		}
		if parent != nil {
			if p.Parent != "" && p.Parent != parent.Name && p.Parent != parent.UUID {
				return cmdutil.Usagef("%w", at.Refuse("%s is among the children of %s, and says that its parent is %s", p.Name, parent.Name, p.Parent))
			}
			p.Parent = parent.Name
		}
		f.Providers = append(f.Providers, p)
		if err := f.add(p.Children, p); err != nil {
			return err
		}
	}
	return nil
}

// plant changes the trees so that they have what the file has.
func (f *Farm) plant(ctx context.Context) error {
	for _, p := range f.Providers {
		if err := f.load(ctx, p.ref()); err != nil {
			return err
		}
		if p.Parent != "" {
			if err := f.load(ctx, p.Parent); err != nil {
				return err
			}
		}
	}
	// A provider may stand in the file before its parent.
	for todo := f.Providers; len(todo) > 0; {
		var later []*plant
		for _, p := range todo {
			if p.Parent != "" && !f.tree.Exists(p.Parent) {
				later = append(later, p)
				continue
			}
			if err := f.place(p); err != nil {
				return err
			}
		}
		if len(later) == len(todo) {
			return cmdutil.Usagef("%w", later[0].at.Refuse("%s: its parent %s is neither in the cluster nor in the file", later[0].Name, later[0].Parent))
		}
		todo = later
	}
	for _, p := range f.Providers {
		if err := f.spell(ctx, p); err != nil {
			return err
		}
		if err := f.furnish(ctx, p); err != nil {
			return err
		}
	}
	if err := f.rest(); err != nil {
		return err
	}
	return f.recognise(ctx)
}

func (p *plant) ref() string {
	if p.UUID != "" {
		return p.UUID
	}
	return p.Name
}

// spell puts the names of classes and traits in place of the words that the file has for them.
func (f *Farm) spell(ctx context.Context, p *plant) error {
	if p.Traits != nil {
		p.Traits = f.Session.ResolveTerms(ctx, "trait", p.Traits)
	}
	for _, class := range slices.Collect(maps.Keys(p.Inventories)) {
		meant := f.Session.ResolveTerms(ctx, "class", []string{class})[0]
		if meant == class {
			continue
		}
		value := p.Inventories[class]
		if _, twice := p.Inventories[meant]; twice {
			return cmdutil.Usagef("%w", value.Refuse("%s is there twice, also as %s", meant, class))
		}
		delete(p.Inventories, class)
		p.Inventories[meant] = value
	}
	if err := f.Session.ResolveTermsIn(ctx, &p.Resources); err != nil {
		return cmdutil.Usagef("%w", p.at.Refuse("%w", err))
	}
	return nil
}

// missesMax is after how many names that nothing has all names are asked for at once.
const missesMax = 200

// load brings the tree of a provider, if there is one and it is not here.
func (f *Farm) load(ctx context.Context, ref string) error {
	if f.tree.Exists(ref) || f.missing[ref] || f.there != nil && !f.there[ref] {
		return nil
	}
	err := f.tree.Load(ctx, ref)
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != wire.CodeProviderNotFound {
		return err
	}
	if f.missing[ref] = true; len(f.missing) != missesMax {
		return nil
	}
	f.there = map[string]bool{}
	for p, err := range f.Session.Client.Providers(ctx, client.ProviderFilter{}) {
		if err != nil {
			return err
		}
		f.there[p.Name], f.there[p.UUID] = true, true
	}
	return nil
}

// place makes or moves a provider, and names it.
func (f *Farm) place(p *plant) error {
	refuse := func(err error) error { return f.refuse(p, err) }
	if !f.tree.Exists(p.ref()) {
		if err := f.unquoted(p, p.Name); err != nil {
			return err
		}
		id, err := f.tree.Create(wire.CreateProvider{UUID: p.UUID, Name: p.Name, Parent: p.Parent})
		if err != nil {
			return refuse(err)
		}
		p.id, p.isNew = id, true
	} else {
		data, err := f.tree.Data(p.ref())
		if err != nil {
			return refuse(err)
		}
		p.id, p.wasBelow, f.was[data.UUID] = data.UUID, data.Parent, data.Name
		if err := f.tree.Rename(p.id, p.Name); err != nil {
			return refuse(err)
		}
		if p.Parent != "" {
			if err := f.tree.Move(p.id, p.Parent); err != nil {
				return refuse(err)
			}
		}
	}
	if f.named[p.id] {
		return refuse(errors.New("it is in the file twice"))
	}
	f.named[p.id] = true
	return nil
}

// furnish gives a provider what the file says that it has.
func (f *Farm) furnish(ctx context.Context, p *plant) error {
	had, err := f.tree.Data(p.id)
	if err != nil {
		return err
	}
	if had.Cordon != nil {
		f.unsaid = append(f.unsaid, p.Name+" cordoned: "+had.Cordon.Reason)
	}
	if p.Parent == "" && had.Parent != "" {
		f.unsaid = append(f.unsaid, p.Name+" stands below "+f.nameOf(had.Parent))
	}
	inventories := map[string]wire.Inventory{}
	for class, value := range p.Inventories {
		if inventories[class], err = cmdutil.ParseInventory(class, value, had.Inventories[class], f.prune); err != nil {
			return cmdutil.Usagef("%w", err)
		}
		if had, there := had.Inventories[class]; there && !f.prune {
			for _, field := range besides(class, value, had) {
				f.kept = append(f.kept, p.Name+" "+field)
			}
		}
	}
	aggregates := make([]string, len(p.Aggregates))
	for i, ref := range p.Aggregates {
		had := len(f.newAggregates)
		if aggregates[i], err = f.aggregate(ctx, ref); err != nil {
			return err
		}
		if len(f.newAggregates) > had {
			if err := f.unquoted(p, ref); err != nil {
				return err
			}
		}
	}
	f.keepMetadata(p, had.Resources)
	hadAggregates, err := f.aggregatesNamed(ctx, had.Aggregates, aggregates)
	if err != nil {
		return err
	}
	for _, step := range []struct {
		given    bool
		set, add func() error
		have     []string
		want     []string
		noun     string
	}{
		{
			p.Inventories != nil,
			func() error { return f.tree.SetInventory(p.id, inventories) }, func() error { return f.tree.PutInventory(p.id, inventories) },
			slices.Sorted(maps.Keys(had.Inventories)), slices.Sorted(maps.Keys(inventories)), "",
		},
		{
			p.Traits != nil,
			func() error { return f.tree.SetTraits(p.id, p.Traits...) }, func() error { return f.tree.AddTraits(p.id, p.Traits...) },
			had.Traits, p.Traits, "trait ",
		},
		{
			p.Aggregates != nil,
			func() error { return f.tree.SetAggregates(p.id, aggregates...) }, func() error { return f.tree.AddAggregates(p.id, aggregates...) },
			hadAggregates, p.Aggregates, "aggregate ",
		},
		{
			p.Resources != nil,
			func() error { return f.tree.SetResources(p.id, p.Resources) }, func() error { return f.tree.AddResources(p.id, p.Resources) },
			deviceWords(had.Resources), deviceWords(p.Resources), "device ",
		},
	} {
		if !step.given {
			if len(step.have) > 0 {
				f.unsaid = append(f.unsaid, p.Name+" "+step.noun+fewOf(step.have))
			}
			continue
		}
		change := step.add
		if f.prune {
			change = step.set
		}
		if err := change(); err != nil {
			return f.refuse(p, err)
		}
		for _, one := range step.have {
			if !f.prune && !slices.Contains(step.want, one) {
				f.kept = append(f.kept, p.Name+" "+step.noun+one)
			}
		}
	}
	return nil
}

// rest looks at the providers below those of the file that are not in it themselves.
func (f *Farm) rest() error {
	told := map[string]bool{}
	for _, p := range f.Providers {
		if !f.tree.Exists(p.id) {
			continue
		}
		below, err := f.tree.UUIDs(p.id)
		if err != nil {
			return err
		}
		for _, u := range below {
			if f.named[u] || told[u] || !f.tree.Exists(u) {
				continue
			}
			data, err := f.tree.Data(u)
			if err != nil {
				return err
			}
			if !f.prune {
				told[u] = true
				f.kept = append(f.kept, "provider "+data.Name)
				continue
			}
			inside, err := f.tree.UUIDs(u)
			if err != nil || slices.ContainsFunc(inside, func(u string) bool { return f.named[u] }) {
				return cmdutil.Usagef("%w", p.at.Refuse("%s is not in the file, and can't be removed: a provider of the file stands below it", data.Name))
			}
			if err := f.tree.Remove(u); err != nil {
				return err
			}
			for _, gone := range inside {
				f.removed[gone] = true
			}
		}
	}
	return nil
}

// aggregate is the UUID of an aggregate that is given by that or by its name. A name
// that nothing has gets an aggregate of its own.
func (f *Farm) aggregate(ctx context.Context, ref string) (string, error) {
	if _, err := uuid.Parse(ref); err == nil {
		return ref, nil
	}
	if known := f.aggregates[ref]; known != "" {
		return known, nil
	}
	for found, err := range f.Session.Aggregates(ctx, ref) {
		if err != nil {
			return "", err
		}
		f.aggregates[ref] = found.UUID
		return found.UUID, nil
	}
	id, err := uuid.NewRandom()
	if err != nil {
		return "", err
	}
	f.aggregates[ref] = id.String()
	f.newAggregates = append(f.newAggregates, ref)
	return f.aggregates[ref], nil
}
