package submit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/internal/handover"
	"github.com/treenode/treenode/transport/wire"
)

// The time until a machine with a problem is checked again doubles from minRecheck to maxRecheck.
const (
	minRecheck = 5 * time.Second
	maxRecheck = time.Minute
)

// Fleet is the machines on which one job may start. It implements lifecycle.Fleet. Call Survey first.
type Fleet struct {
	Client *client.Client
	Self   Identity
	Order  Order
	// Recorded is set if the job has a record, which its machine must keep.
	Recorded bool
	// RunFlags are given to "treenode run" on this machine.
	RunFlags []string
	// Offering is called before the order goes to a machine. The log is then that machine's, until the offer
	// has been revoked.
	Offering func(machine string)

	// latestCluster is that of the latest offer or recheck. It differs from Self.Cluster after a restore.
	latestCluster atomic.Pointer[string]

	mu       sync.Mutex
	machines []*machine
}

// machine is a machine of the cluster. Fleet.mu guards the fields that change.
type machine struct {
	name, uuid string
	// unfit is set if the job could never fit there, so that it is not checked.
	unfit bool
	// simulated is set for a machine of "treenode dev --example".
	simulated      bool
	killsProcesses bool
	problem        *problem
	// The machine is checked again at recheckAt, which is delay after the problem was found.
	recheckAt time.Time
	delay     time.Duration
}

func (f *Fleet) cluster() string {
	if id := f.latestCluster.Load(); id != nil {
		return *id
	}
	return f.Self.Cluster
}

// record notes a machine's problem, or that it has none.
func (f *Fleet) record(m *machine, p *problem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m.problem = p
	if p != nil {
		m.delay = min(max(2*m.delay, minRecheck), maxRecheck)
		m.recheckAt = time.Now().Add(m.delay)
	}
}

// where returns the machines that satisfy a condition.
func (f *Fleet) where(ok func(*machine) bool) []*machine {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.machines), func(m *machine) bool { return !ok(m) })
}

// isLocal reports whether a machine's jobs run here, without ssh.
func (f *Fleet) isLocal(m *machine) bool { return m.uuid == f.Self.Host || m.simulated }

func (m *machine) avoided() bool { return m.unfit || m.problem != nil }

func (m *machine) mayReturn() bool { return m.problem != nil && !m.problem.Lasting }

// Avoided implements lifecycle.Fleet.
func (f *Fleet) Avoided() (uuids []string, _ error) {
	if len(f.where(func(m *machine) bool { return !m.avoided() || m.mayReturn() })) == 0 {
		return nil, f.noMachineError()
	}
	for _, m := range f.where((*machine).avoided) {
		uuids = append(uuids, m.uuid)
	}
	return uuids, nil
}

func (f *Fleet) noMachineError() error {
	return errors.New(strings.Join(append([]string{"the job can start on no machine"}, f.LeftOut()...), "; "))
}

// LeftOut returns a sentence for each machine that has a problem.
func (f *Fleet) LeftOut() (lines []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.machines {
		if m.problem != nil {
			lines = append(lines, m.name+" is left out: "+m.problem.Text)
		}
	}
	return lines
}

// Prune implements lifecycle.Fleet.
func (f *Fleet) Prune(ctx context.Context) (pruned bool) {
	for _, m := range f.where((*machine).avoided) {
		if _, err := f.Client.Provider(ctx, m.uuid); client.CodeOf(err) == wire.CodeProviderNotFound {
			f.mu.Lock()
			f.machines = slices.DeleteFunc(f.machines, func(other *machine) bool { return other == m })
			f.mu.Unlock()
			pruned = true
		}
	}
	return pruned
}

// Recheck checks the machines with a problem again and again, until the context ends.
func (f *Fleet) Recheck(ctx context.Context) {
	for lifecycle.Pause(ctx, time.Second) {
		delays := map[*machine]time.Duration{}
		due := f.where(func(m *machine) bool {
			delays[m] = m.delay
			return m.mayReturn() && !time.Now().Before(m.recheckAt)
		})
		if len(due) > 0 {
			f.followRestore(ctx)
		}
		for _, m := range due {
			f.record(m, f.check(ctx, m, delays[m]).Problem)
		}
	}
}

// followRestore learns which cluster the job waits in. Without a response, the checks expect the earlier one.
func (f *Fleet) followRestore(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if id, err := handover.Cluster(ctx, f.Client); err == nil && id != "" {
		f.latestCluster.Store(&id)
	}
}

// Offer implements lifecycle.Fleet.
func (f *Fleet) Offer(ctx context.Context, offer lifecycle.Offer, claim client.ClaimDetails) error {
	m, err := f.machineOf(ctx, claim)
	if err != nil {
		<-ctx.Done() // no machine is avoided for it, so the next claim would follow at once
		return &lifecycle.Declined{Reason: err.Error()}
	}
	f.latestCluster.Store(&offer.Cluster)
	order := f.Order
	order.Offer = offer
	r, p := f.start(ctx, m, order)
	switch {
	case p != nil:
	case r.Declined == nil:
		return nil
	case len(r.Declined.Devices) > 0, r.Declined.Canceled:
		return r.Declined
	default:
		p = problemf("%s", r.Declined.Reason)
	}
	f.record(m, p)
	text := fmt.Sprintf("the job could not start on %s: %s", m.name, p.Text)
	if p.mayStart {
		return errors.New(text)
	}
	return &lifecycle.Declined{Reason: text}
}

// start sends an order to a machine, unless another job has just failed to reach that.
func (f *Fleet) start(ctx context.Context, m *machine, order Order) (reply, *problem) {
	if m.simulated {
		order.Simulated = m.uuid
	}
	if f.isLocal(m) {
		for _, dir := range f.sharedDirs() {
			if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
				return reply{}, lasting("%s no longer exists", dir)
			}
		}
		f.Offering(m.name)
		r, err := launch(ctx, order, f.RunFlags)
		if err != nil {
			return r, &problem{Text: err.Error(), mayStart: true}
		}
		return r, nil
	}
	path := f.checkFile(m)
	if c, ok := readCheck(path, rememberProblem); ok && c.Problem != nil {
		return reply{}, c.Problem
	}
	f.Offering(m.name)
	_, r, p := f.exchange(ctx, m, &order)
	switch {
	case p == nil, errors.Is(ctx.Err(), context.Canceled):
	case p.mayStart && ctx.Err() == nil: // one broken connection says little about the next
	default:
		writeCheck(path, check{At: time.Now(), Problem: p})
	}
	return r, p
}

// machineOf returns the machine of a claim. For a claim on pools alone, any will do.
func (f *Fleet) machineOf(ctx context.Context, claim client.ClaimDetails) (*machine, error) {
	for _, a := range claim.Hold.Allocations {
		name := claim.Machines[a.Provider]
		if known := f.where(func(m *machine) bool { return m.name == name }); len(known) > 0 {
			return known[0], nil
		}
		if !devicelock.HasGPU(a.Resources) && a.Resources["VCPU"]+a.Resources["MEMORY_MB"] == 0 {
			continue
		}
		p, err := f.Client.Provider(ctx, name) // it has joined, or got this name, while the job waited
		if err != nil {
			return nil, errors.New(lifecycle.ErrorText(err))
		}
		m := &machine{name: p.Name, uuid: p.UUID}
		f.mu.Lock()
		f.machines = append(f.machines, m)
		f.mu.Unlock()
		return m, nil
	}
	usable := f.where(func(m *machine) bool { return !m.avoided() })
	if len(usable) == 0 {
		return nil, f.noMachineError()
	}
	here := slices.IndexFunc(usable, func(m *machine) bool { return m.uuid == f.Self.Host })
	return usable[max(0, here)], nil
}
