package notify

import (
	"fmt"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// kind classifies events, from the most urgent to the least.
type kind uint8

const (
	idleNotice kind = iota
	deadNode
	fullDisk
	silentHost
	networkFault
	brokenGPU
	vanishedGPU
	failedBackup
	expiringCertificate
	endedJob
)

// isLocal reports whether each node reports events of this kind for itself.
func (k kind) isLocal() bool { return k == fullDisk || k == failedBackup || k == expiringCertificate }

// eventKey identifies an event across scans.
type eventKey struct {
	kind    kind
	subject tree.UUID // a claim or a provider
	job     tree.JobID
	node    string
	// version distinguishes the events of one subject: the time of an idle stop, a job's state, or how full a disk is.
	version int64
}

// event is something to report.
type event struct {
	key eventKey
	// person is who should act, or empty for the administrators.
	person string
	// text is this event's part of a line, and is safe to post. An endedJob sets the field job instead.
	text string
	job  *wire.Job
	// machine and fault are set for a brokenGPU, and are safe to post.
	machine, fault string
	// left is the time until an idle claim is stopped.
	left time.Duration
	// spread is how much later another event of the same cause can be noticed.
	spread time.Duration
}

// scan collects the events that have not been reported.
type scan struct {
	reported map[eventKey]time.Time // see Notifier
	now      time.Time
	// first is set for a leader's first scan, whose events are taken as reported.
	first  bool
	events []event
}

// isReported reports whether an event has been reported. If so, it records that the event is still true.
func (s *scan) isReported(key eventKey) bool {
	_, reported := s.reported[key]
	if reported {
		s.reported[key] = s.now
	}
	return reported
}

func (s *scan) add(e event) {
	if !s.isReported(e.key) {
		s.events = append(s.events, e)
	}
}

// addIdleNotices adds the notices of idle claims. It identifies a claim only by its ID, because its name and its command
// are private.
func (s *scan) addIdleNotices(state *tree.State, now tree.Time) {
	if !state.HasIdleLimits() {
		return
	}
	for notice := range state.IdleNoticeRecords() {
		claim, _ := state.FindConsumer(notice.Consumer)
		id := notice.Consumer.String()
		if hold, _ := claim.Hold(); hold.Lease != 0 {
			id = tree.JobOf(notice.Consumer).String()
		}
		s.add(event{
			key:    eventKey{kind: idleNotice, subject: notice.Consumer, version: int64(notice.Stop)},
			person: claim.Person(), text: "`treenode claim extend " + id + "`", left: time.Duration(notice.Stop-now) * time.Microsecond,
		})
	}
}

func (s *scan) addSilentHosts(state *tree.State, silence cluster.Silence) {
	var interval time.Duration // heartbeats are staggered, so the machines of one power cut fall silent within this time
	for host, heartbeat := range state.Heartbeats() {
		interval = time.Duration(heartbeat.Every) * time.Second
		if heartbeat.SilentSince != 0 && !isInMaintenance(host) {
			s.add(event{key: eventKey{kind: silentHost, subject: host.UUID()}, text: literal(host.Name()), spread: interval})
		}
	}
	if silence.InService {
		s.add(event{key: eventKey{kind: networkFault}, text: fmt.Sprintf("%d of %d", silence.Hosts, silence.Of), spread: interval})
	}
}

// isInMaintenance reports whether an administrator has cordoned a provider or one of its ancestors.
func isInMaintenance(p tree.Provider) bool {
	for ok := true; ok; p, ok = p.Parent() {
		if cordon := p.Cordon(); cordon != nil && !strings.HasPrefix(cordon.Reason, tree.AgentReason) {
			return true
		}
	}
	return false
}

func (s *scan) addBrokenGPUs(state *tree.State) {
	for p := range state.Cordoned(0) {
		reason := strings.TrimPrefix(p.Cordon().Reason, tree.AgentReason)
		_, isGPU := p.Inventory(gpu.Class)
		_, inUse := gpu.ParseUnclaimed(reason) // such a reason has the name of somebody's program
		if fault, broken := gpu.ParseFault(reason); broken && isGPU && !inUse && !isInMaintenance(p) {
			machine, _ := machineOf(p)
			s.add(event{
				key:  eventKey{kind: brokenGPU, subject: p.UUID()},
				text: literal(p.Name()), machine: literal(machine.Name()), fault: literal(fault.Problem),
			})
		}
	}
}

// machineOf returns the provider at or above p whose agent has sent heartbeats. If there is none, it returns p and false.
func machineOf(p tree.Provider) (tree.Provider, bool) {
	for above, ok := p, true; ok; above, ok = above.Parent() {
		if _, hasAgent := above.Heartbeat(); hasAgent {
			return above, true
		}
	}
	return p, false
}

// addBackup adds an event if the node's backup has failed. The event omits the error, because errors contain paths.
func (s *scan) addBackup(node string, status *wire.Backups) {
	if status.Error != "" {
		s.add(event{key: eventKey{kind: failedBackup}, text: literal(node)})
	}
}
