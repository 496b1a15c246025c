package submit

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds the machines of a job that is being submitted.

const (
	// maxMachines is how many machines a question can avoid, less some room for refused devices.
	maxMachines = 200
	// parallelChecks limits the machines that are checked at once.
	parallelChecks = 16
)

// Survey finds the machines on which a question could ever be satisfied, and checks them. It returns the names of
// the eligible ones, and of those among them that end a login's processes. It fails if none is eligible.
func (f *Fleet) Survey(ctx context.Context, q wire.Question) (eligible, killing []string, _ error) {
	if err := f.list(ctx, q.Below); err != nil {
		return nil, nil, err
	}
	if err := f.markSimulated(ctx); err != nil {
		return nil, nil, err
	}
	f.markUnfit(ctx, q)
	var checks sync.WaitGroup
	slots := make(chan struct{}, parallelChecks)
	for _, m := range f.where(func(m *machine) bool { return !m.unfit }) {
		slots <- struct{}{}
		checks.Go(func() {
			c := f.check(ctx, m, rememberProblem)
			m.killsProcesses = c.KillsProcesses
			if c.Problem != nil {
				m.delay = maxRecheck / 3 // so that the next check comes after a sweep has been submitted
			}
			f.record(m, c.Problem)
			<-slots
		})
	}
	checks.Wait()
	for _, m := range f.where(func(m *machine) bool { return !m.avoided() }) {
		eligible = append(eligible, m.name)
		if m.killsProcesses {
			killing = append(killing, m.name)
		}
	}
	if len(eligible) > 0 {
		return eligible, killing, nil
	}
	for _, m := range f.machines {
		_ = os.Remove(f.checkFile(m)) // the user will fix something, and try again
	}
	return nil, nil, f.noMachineError()
}

// list reads the machines at, above or below a provider, or all.
func (f *Fleet) list(ctx context.Context, below string) error {
	var path []string
	if below != "" {
		var err error
		if path, err = f.ancestry(ctx, below); err != nil {
			return err
		}
	}
	for p, err := range f.Client.Providers(ctx, client.ProviderFilter{Traits: []string{machinemark.ComputeNode}, InTree: below}) {
		if err != nil {
			return err
		}
		if below != "" && !slices.Contains(path, p.UUID) {
			above, err := f.ancestry(ctx, p.Parent)
			if err != nil {
				return err
			}
			if !slices.Contains(above, path[0]) {
				continue
			}
		}
		if len(f.machines) == maxMachines {
			return fmt.Errorf("a job can choose from at most %d machines: name a rack or a machine with --below", maxMachines)
		}
		f.machines = append(f.machines, &machine{name: p.Name, uuid: p.UUID})
	}
	if len(f.machines) == 0 {
		return fmt.Errorf("the cluster knows no machine for the job: start %q on those that should run it", "treenode agent")
	}
	slices.SortFunc(f.machines, func(a, b *machine) int { return strings.Compare(a.name, b.name) })
	return nil
}

// ancestry returns the UUIDs of a provider and its ancestors, the root last.
func (f *Fleet) ancestry(ctx context.Context, provider string) (uuids []string, _ error) {
	for provider != "" {
		p, err := f.Client.Provider(ctx, provider)
		if err != nil {
			return nil, err
		}
		uuids, provider = append(uuids, p.UUID), p.Parent
	}
	return uuids, nil
}

// markSimulated marks the machines whose GPUs are simulated.
func (f *Fleet) markSimulated(ctx context.Context) error {
	for p, err := range f.Client.Providers(ctx, client.ProviderFilter{Traits: []string{gpu.TraitSimulated}}) {
		if client.CodeOf(err) == wire.CodeTraitNotFound {
			return nil
		} else if err != nil {
			return err
		}
		for _, m := range f.machines {
			m.simulated = m.simulated || m.uuid == p.Parent
		}
	}
	return nil
}

// markUnfit marks the machines that are known to be too small for a question. If all are, it marks none, and
// leaves it to the queue to explain why.
func (f *Fleet) markUnfit(ctx context.Context, q wire.Question) {
	var unfit []*machine
	for _, m := range f.machines {
		q.Below = m.uuid
		e, err := f.Client.Explain(ctx, q)
		if err == nil && !e.Cut && e.Found+e.Taken+e.OutOfService == 0 {
			unfit = append(unfit, m)
		}
	}
	for _, m := range unfit {
		m.unfit = len(unfit) < len(f.machines)
	}
}
