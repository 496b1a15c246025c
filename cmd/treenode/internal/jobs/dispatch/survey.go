package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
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
	// Eligible has the names of the machines on which the job can start, and LeftOut says why it can't on others.
	Eligible, LeftOut []string
	// EndsAtLogout and Kerberos name the eligible machines that have these Risks.
	EndsAtLogout, Kerberos []string
	// Lingers names the machines on which the user has begun to linger.
	Lingers []string
	// ProgramIsDue is set if no machine can run the job's program yet, but an earlier job may still create it. The caller must
	// copy it to Needs.Due.
	ProgramIsDue bool
	// Differences has a line for each machine on which the files of a job with a copy would differ from the project.
	Differences []string
	Reports     Reports
	// ImageWarnings say how the job's container would differ on the eligible machines.
	ImageWarnings []string
	// AllowsOlderImages is set if every machine has an older image. The caller must copy it to the job's Image.AllowsOlder.
	AllowsOlderImages bool
}

// FindMachines returns the machines below a question's provider. It marks a machine as unfit if the question avoids the
// machine, or could never be satisfied there.
func FindMachines(ctx context.Context, c *client.Client, q wire.Question) ([]Machine, error) {
	machines, err := listMachines(ctx, c, q.Below)
	if err != nil {
		return nil, err
	}
	excluded := q.Avoid
	q.Avoid = nil
	markUnfit(ctx, c, q, machines)
	for i, m := range machines {
		machines[i].Unfit = m.Unfit || slices.Contains(excluded, m.UUID)
	}
	if !slices.ContainsFunc(machines, func(m Machine) bool { return !m.Unfit }) {
		return nil, errors.New("--exclude leaves no machine on which the job fits")
	}
	return machines, markSimulated(ctx, c, machines)
}

// Survey checks the machines of a job that is being submitted, and fails if none is eligible.
// attempts has the marks of the jobs that the submission retries.
func (f *Fleet) Survey(ctx context.Context, attempts ...projectcopy.Mark) (s Survey, _ error) {
	began := time.Now()
	if f.fitsRemoteMachine() {
		f.areaKey += f.imports().key() // a success from before "pip install -e" does not count
		f.areaKey += f.logKey()
	}
	f.surveyFiles(&s, attempts, func() {
		f.checkAll(ctx, began, false)
		if !f.hasMachine() {
			f.checkAll(ctx, began, true)
		}
		s.AllowsOlderImages = f.allowOlderImages(ctx)
	})
	s.ImageWarnings = f.imageWarnings()
	s.ProgramIsDue = f.Job.Needs.Due && !f.hasMachine()
	onlyPrograms := true
	for _, m := range f.machines {
		if p := f.problem(m); p != nil && !(p.lacksProgram && s.ProgramIsDue) {
			onlyPrograms = onlyPrograms && p.lacksProgram
			h := f.Hosts.host(m.Name)
			s.LeftOut = append(s.LeftOut, leftOut(m, p)+h.refusalNote(f.finding(m), began))
		} else if !m.Unfit {
			s.addEligible(m.Name, f.Hosts.host(m.Name), f.isLocal(m))
		}
	}
	switch remedy := f.Job.Needs.Remedy(); {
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
	for _, m := range f.all() {
		h := f.Hosts.host(m.Name)
		due := func() bool {
			return f.isLocal(m) || f.awaitsReport(m) || f.imageIsUnchecked(m) || h.dueAtSubmission(f.finding(m), began, lastResort)
		}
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
			if !f.isLocal(m) {
				defer h.lockChecks(ctx)()
			}
			if due() { // another job may have checked it meanwhile
				f.check(ctx, m)
			}
			return nil
		})
	}
	_ = checks.Wait() // none returns an error
}

// listMachines reads the machines at, above or below a provider, or all.
func listMachines(ctx context.Context, c *client.Client, below string) (machines []Machine, _ error) {
	path, err := ancestry(ctx, c, below)
	if err != nil {
		return nil, err
	}
	for p, err := range c.Providers(ctx, client.ProviderFilter{Traits: []string{machinemark.ComputeNode}, InTree: below}) {
		if err != nil {
			return nil, err
		}
		if below != "" && !slices.Contains(path, p.UUID) {
			above, err := ancestry(ctx, c, p.Parent)
			if err != nil {
				return nil, err
			}
			if !slices.Contains(above, path[0]) {
				continue
			}
		}
		if len(machines) == maxMachines {
			return nil, fmt.Errorf("a job can choose from at most %d machines: name a rack or a machine with --below", maxMachines)
		}
		machines = append(machines, Machine{Name: p.Name, UUID: p.UUID})
	}
	if len(machines) == 0 {
		return nil, fmt.Errorf("the cluster knows no machine for the job: start %q on those that should run it", "treenode agent")
	}
	slices.SortFunc(machines, func(a, b Machine) int { return strings.Compare(a.Name, b.Name) })
	return machines, nil
}

// ancestry returns the UUIDs of a provider and its ancestors, the root last.
func ancestry(ctx context.Context, c *client.Client, provider string) (uuids []string, _ error) {
	for provider != "" {
		p, err := c.Provider(ctx, provider)
		if err != nil {
			return nil, err
		}
		uuids, provider = append(uuids, p.UUID), p.Parent
	}
	return uuids, nil
}

// markSimulated marks the machines whose GPUs are simulated.
func markSimulated(ctx context.Context, c *client.Client, machines []Machine) error {
	for p, err := range c.Providers(ctx, client.ProviderFilter{Traits: []string{gpu.TraitSimulated}}) {
		if client.CodeOf(err) == wire.CodeTraitNotFound {
			return nil
		} else if err != nil {
			return err
		}
		for i := range machines {
			machines[i].Simulated = machines[i].Simulated || machines[i].UUID == p.Parent
		}
	}
	return nil
}

// markUnfit marks the machines that are known to be too small for a question. If all are, it marks none, and
// leaves it to the queue to explain why.
func markUnfit(ctx context.Context, c *client.Client, q wire.Question, machines []Machine) {
	var unfit []int
	for i, m := range machines {
		q.Below = m.UUID
		e, err := c.Explain(ctx, q)
		if err == nil && !e.Cut && e.Found+e.Taken+e.OutOfService == 0 {
			unfit = append(unfit, i)
		}
	}
	for _, i := range unfit {
		machines[i].Unfit = len(unfit) < len(machines)
	}
}
