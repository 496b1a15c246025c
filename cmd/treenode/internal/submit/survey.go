package submit

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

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

// Survey is what Fleet.Survey has found.
type Survey struct {
	// Machines are for Fleet.Resume.
	Machines []Machine
	// Eligible has the names of those on which the job can start, and LeftOut says why it can't on others.
	Eligible, LeftOut []string
	// EndsAtLogout and Kerberos name the eligible ones that have these Risks.
	EndsAtLogout, Kerberos []string
	// Lingers names those on which the user has begun to linger.
	Lingers []string
}

// Survey finds the machines on which a question could ever be satisfied, and checks them. It fails if none is
// eligible. The context also ends later checks.
func (f *Fleet) Survey(ctx context.Context, q wire.Question) (s Survey, _ error) {
	began := time.Now()
	f.Resume(ctx, nil)
	if err := f.list(ctx, q.Below); err != nil {
		return s, err
	}
	if err := f.markSimulated(ctx); err != nil {
		return s, err
	}
	f.markUnfit(ctx, q)
	f.checkAll(ctx, began, false)
	if f.Hindrance() != "" {
		f.checkAll(ctx, began, true)
	}
	onlyPrograms := true
	for _, m := range f.machines {
		s.Machines = append(s.Machines, m.Machine)
		if p := f.problem(m); p != nil {
			onlyPrograms = onlyPrograms && p.lacksProgram
			h := f.Hosts.host(m.Name)
			s.LeftOut = append(s.LeftOut, leftOut(m, p)+h.refusalNote(h.finding(f.keys(m)), began))
		} else if !m.Unfit {
			s.addEligible(m.Name, f.Hosts.host(m.Name), f.isLocal(m))
		}
	}
	switch remedy := f.Order.Needs.Remedy(); {
	case len(s.Eligible) > 0:
		return s, context.Cause(ctx)
	case remedy == "":
		return s, noMachineError(s.LeftOut)
	case onlyPrograms:
		return s, fmt.Errorf("no machine can run the command; for example, %s\n%s", s.LeftOut[0], remedy)
	default:
		return s, fmt.Errorf("%w\n%s", noMachineError(s.LeftOut), remedy)
	}
}

func (s *Survey) addEligible(name string, h *host, local bool) {
	s.Eligible = append(s.Eligible, name)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.Risks.EndsAtLogout && !local {
		s.EndsAtLogout = append(s.EndsAtLogout, name)
	}
	if h.Risks.Kerberos && !local {
		s.Kerberos = append(s.Kerberos, name)
	}
	if h.beganToLinger {
		s.Lingers, h.beganToLinger = append(s.Lingers, name), false
	}
}

// checkAll checks the machines of which a submission knows too little; see dueAtSubmission.
func (f *Fleet) checkAll(ctx context.Context, began time.Time, lastResort bool) {
	var checks errgroup.Group
	checks.SetLimit(parallelChecks)
	for _, m := range f.machines {
		h := f.Hosts.host(m.Name)
		due := func() bool { return f.isLocal(m) || h.dueAtSubmission(h.finding(f.keys(m)), began, lastResort) }
		if m.Unfit || !due() {
			continue
		}
		checks.Go(func() error {
			select {
			case h.checking <- struct{}{}:
			case <-ctx.Done():
				return nil
			}
			defer func() { <-h.checking }()
			if due() { // another job may have checked it meanwhile
				f.check(ctx, m)
			}
			return nil
		})
	}
	_ = checks.Wait() // none returns an error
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
		f.machines = append(f.machines, &machine{Machine: Machine{Name: p.Name, UUID: p.UUID}})
	}
	if len(f.machines) == 0 {
		return fmt.Errorf("the cluster knows no machine for the job: start %q on those that should run it", "treenode agent")
	}
	slices.SortFunc(f.machines, func(a, b *machine) int { return strings.Compare(a.Name, b.Name) })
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
			m.Simulated = m.Simulated || m.UUID == p.Parent
		}
	}
	return nil
}

// markUnfit marks the machines that are known to be too small for a question. If all are, it marks none, and
// leaves it to the queue to explain why.
func (f *Fleet) markUnfit(ctx context.Context, q wire.Question) {
	var unfit []*machine
	for _, m := range f.machines {
		q.Below = m.UUID
		e, err := f.Client.Explain(ctx, q)
		if err == nil && !e.Cut && e.Found+e.Taken+e.OutOfService == 0 {
			unfit = append(unfit, m)
		}
	}
	for _, m := range unfit {
		m.Unfit = len(unfit) < len(f.machines)
	}
}
