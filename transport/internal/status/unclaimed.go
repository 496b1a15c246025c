package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/treetime"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// An agent is found silent after missedHeartbeats intervals plus silenceSlack; see package holds.
	missedHeartbeats = 3
	silenceSlack     = 8 * time.Second
)

// A process runs without a claim of its own.
type process struct {
	host    tree.Provider
	devices []tree.Provider
	holder  wire.StatusHolder
	// user and login are what a Filter's Owner selects by.
	user, login      string
	job, unconfirmed bool
}

// reported returns the processes that agents report.
func reported(s *tree.State) (all []*process) {
	for host, uses := range s.Unclaimed() {
		heartbeat, _ := host.Heartbeat()
		for _, u := range uses {
			if _, claimed := s.FindConsumer(u.Consumer); claimed {
				continue // claimed anew since the report
			}
			p := &process{host: host, login: u.User, job: u.Job, unconfirmed: heartbeat.SilentSince != 0}
			p.holder = wire.StatusHolder{User: u.User, Command: u.Command, PID: int64(u.PID), Since: treetime.UTC(u.Since)}
			for _, id := range u.Providers {
				if device, ok := s.Find(tree.ByUUID(id)); ok {
					p.devices = append(p.devices, device)
				}
			}
			if r, ok := s.ExpiredClaim(u.Consumer); ok {
				p.describeExpired(r)
			}
			all = append(all, p)
		}
	}
	return all
}

// describeExpired completes a job with the record of its claim.
func (p *process) describeExpired(r *tree.ExpiredClaim) {
	p.job = true
	p.user = r.User
	p.login = cmp.Or(r.Details.Login, p.login)
	p.holder = wire.StatusHolder{
		Consumer: r.Consumer.String(), Name: r.Name, Project: r.Project, User: cmp.Or(r.User, p.login),
		Command: cmp.Or(r.Details.Command, p.holder.Command), PID: cmp.Or(int64(r.Details.PID), p.holder.PID), Since: treetime.UTC(r.Started),
		JobID: jobid.Of(r.Consumer.String()),
	}
	if r.Hold.Until != 0 {
		p.holder.Until = new(treetime.UTC(r.Hold.Until))
	}
}

// unconfirmed returns the jobs whose lease has run out on a host that may have lost its connection: its
// agent has not reported since, and is silent or can't have been found silent yet.
func unconfirmed(s *tree.State, now tree.Time) (all []*process) {
	for r := range s.ExpiredClaims() {
		if r.Absent || !r.RunsOn.IsZero() || !s.Resumable(&r, now) {
			continue
		}
		p := &process{unconfirmed: true}
		silence := treetime.UTC(now).Sub(treetime.UTC(r.Expired)) + time.Duration(r.Hold.Lease)*time.Second
		for _, a := range r.Allocations {
			device, exists := s.Find(a.Provider)
			for host, ok := device, exists; ok; host, ok = host.Parent() {
				if heartbeat, has := host.Heartbeat(); has && (heartbeat.SilentSince != 0 || silence <= missedHeartbeats*time.Duration(heartbeat.Every)*time.Second+silenceSlack) {
					p.host, p.devices = host, append(p.devices, device)
					break
				}
			}
		}
		if len(p.devices) > 0 {
			p.describeExpired(&r)
			all = append(all, p)
		}
	}
	return all
}

// cordoned returns the processes that only an agent's cordon names. Early agents stored nothing else.
func cordoned(s *tree.State, known map[uint32][]*process) (all []*process) {
	hosts := newHostFinder(s)
	for device := range s.Service().ProvidersOut(0) {
		if p := cordonedFor(device); p != nil && len(known[device.Number()]) == 0 {
			if inventory, _ := device.Inventory(gpu.Class); inventory.Used == 0 {
				p.host = hosts.hostOf(device)
				heartbeat, _ := p.host.Heartbeat()
				p.unconfirmed = heartbeat.SilentSince != 0
				all = append(all, p)
			}
		}
	}
	return all
}

func cordonedFor(device tree.Provider) *process {
	named, ok := unclaimedProcess(device.Cordon())
	if !ok {
		return nil
	}
	holder := wire.StatusHolder{User: named.User, Command: named.Program, PID: int64(named.PID), Since: treetime.UTC(device.Cordon().Since)}
	return &process{devices: []tree.Provider{device}, holder: holder, login: named.User}
}

// byDevice indexes processes by the numbers of their devices, with jobs first.
func byDevice(all []*process) map[uint32][]*process {
	index := map[uint32][]*process{}
	for _, jobs := range [...]bool{true, false} {
		for _, p := range all {
			for _, d := range p.devices {
				if p.job == jobs {
					index[d.Number()] = append(index[d.Number()], p)
				}
			}
		}
	}
	return index
}

func (f *Filter) selectsProcess(p *process) bool {
	byLogin := f.Login != "" && p.login == f.Login && p.holder.Consumer == ""
	return (byLogin || f.Owner.Matches(p.user, p.login)) && !f.Free && !f.Idle &&
		(f.selects(p.host, p.host) || slices.ContainsFunc(p.devices, func(d tree.Provider) bool { return f.selects(d, p.host) }))
}

// statusHolder omits the claim that a job had: in a status, only a claim has a consumer and an end.
func (p *process) statusHolder() wire.StatusHolder {
	h := p.holder
	h.Consumer, h.Until = "", nil
	return h
}

func (p *process) show() wire.Unclaimed {
	u := wire.Unclaimed{Host: p.host.Name(), Holder: p.holder, Job: p.job, Unconfirmed: p.unconfirmed}
	for _, d := range p.devices {
		if id := d.UUID().String(); !slices.Contains(u.Providers, id) {
			u.Providers = append(u.Providers, id)
		}
	}
	return u
}

// ListUnclaimed returns the selected processes that run without a claim, or may.
func ListUnclaimed(s *tree.State, now tree.Time, f Filter) []wire.Unclaimed {
	all, list := reported(s), []wire.Unclaimed{}
	for _, p := range slices.Concat(all, cordoned(s, byDevice(all)), unconfirmed(s, now)) {
		if f.selectsProcess(p) {
			list = append(list, p.show())
		}
	}
	return list
}

// UnclaimedOnDevices returns the reported processes that use a claim's devices.
func UnclaimedOnDevices(s *tree.State, claim tree.Consumer) (list []wire.Unclaimed) {
	if s.NumUnclaimedHosts() == 0 {
		return nil
	}
	claimed := map[uint32]bool{}
	for _, a := range claim.Allocations() {
		claimed[a.Provider.Number()] = true
	}
	for _, p := range reported(s) {
		if len(list) < wire.MaxUnclaimedListed && slices.ContainsFunc(p.devices, func(d tree.Provider) bool { return claimed[d.Number()] }) {
			list = append(list, p.show())
		}
	}
	return list
}

// jobsWithoutGPUs returns the selected jobs without a claim that no GPU shows.
func (b *builder) jobsWithoutGPUs(all []*process) (list []wire.Unclaimed) {
	for _, p := range all {
		hasGPU := slices.ContainsFunc(p.devices, func(d tree.Provider) bool { return d.HasClass(gpu.Class) })
		if !hasGPU && b.selectsProcess(p) && len(list) < wire.MaxUnclaimedListed {
			list = append(list, p.show())
		}
	}
	return list
}

// reasonsOf indexes withheld devices by provider.
func reasonsOf(withheld []cluster.Withheld) map[tree.UUID]string {
	reasons := make(map[tree.UUID]string, len(withheld))
	for _, w := range withheld {
		reasons[w.Provider] = cmp.Or(w.Reason, "a job found it unusable")
	}
	return reasons
}
