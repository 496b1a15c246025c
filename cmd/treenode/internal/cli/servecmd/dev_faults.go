package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/internal/sleep"
)

const (
	// minFaultNodes is the size of the smallest cluster that keeps a majority without one node.
	minFaultNodes = 3
	// faultInterval is the time from a complete recovery to the next fault.
	faultInterval = time.Second
	// faultDuration is how long a node stays dead or paused. It is long enough for an election.
	faultDuration = 2 * time.Second
	// calmDuration is the time without faults after every faultsPerRound. It must exceed the six seconds
	// for which a new leader serves no waiting claims.
	calmDuration   = 10 * time.Second
	faultsPerRound = 4
	// faultPollInterval is the pause between two checks of the cluster while no fault is active.
	faultPollInterval = 250 * time.Millisecond
	// statusTimeout limits one round of status requests, during which a node may die.
	statusTimeout = 5 * time.Second
	// maxRevivals is how often in a row a node is started before it counts as broken.
	maxRevivals = 3
)

// A fault is a signal to one node.
type fault struct {
	name     string
	signal   syscall.Signal
	toLeader bool
}

var killLeader = fault{"kill -9", syscall.SIGKILL, true}

// faultCycle is the order of the faults. It is fixed, so that even a short run has each kind.
var faultCycle = []fault{
	killLeader, {"pause", syscall.SIGSTOP, true},
	killLeader, {"restart", syscall.SIGTERM, false},
	killLeader, {"pause", syscall.SIGSTOP, false},
	killLeader, {"restart", syscall.SIGTERM, true},
}

// faultRun injects the faults of "treenode dev --faults" or "--client-faults". A fault begins only when all
// nodes are ready, so with --faults a majority stays alive.
type faultRun struct {
	cluster      *local.Cluster
	client       *client.Client
	stderr       io.Writer
	crashes      *crashList
	clientFaults bool
	// awaitsWrite is set until the first write, before which a command may still be compiling.
	awaitsWrite bool

	started       time.Time
	firstTerm     uint64
	firstRevision uint64
	oldClaims     map[string]bool // by consumer UUID
	injected      int
}

// during injects faults until work returns or ctx is done, and prints the report after work has returned.
func (r *faultRun) during(ctx context.Context, work func()) error {
	r.oldClaims = map[string]bool{}
	for consumer, err := range r.client.ConsumersOf(ctx, client.ConsumerFilter{}) {
		if err != nil {
			return err
		}
		r.oldClaims[consumer.UUID] = true
	}
	status, err := r.client.Cluster(ctx)
	if err != nil {
		return err
	}
	r.firstTerm = status.Term
	r.firstRevision, err = r.revision(ctx)
	if err != nil {
		return err
	}
	r.started = time.Now()

	injecting, stop := context.WithCancel(ctx)
	stopped := make(chan error)
	go func() { stopped <- r.injectAll(injecting) }()
	work()
	stop()
	err = <-stopped
	return cmp.Or(r.report(context.WithoutCancel(ctx)), err)
}

// injectAll injects faults until ctx is done, or the cluster fails to recover from one.
func (r *faultRun) injectAll(ctx context.Context) error {
	inject := r.injectNodeFaults
	if r.clientFaults {
		inject = r.injectClientFaults
	}
	if err := inject(ctx); ctx.Err() == nil {
		r.logf("no more faults: the cluster has not recovered")
		return err
	}
	return nil
}

// injectNodeFaults repeats faultCycle until a step fails. It does not wait for the first write, because a
// command may only read.
func (r *faultRun) injectNodeFaults(ctx context.Context) error {
	for {
		pause := faultInterval
		if r.injected > 0 && r.injected%faultsPerRound == 0 {
			pause = calmDuration
			r.logf("no faults for %v", pause)
		}
		if err := r.rest(ctx, pause); err != nil {
			return err
		}
		if err := r.inject(ctx, faultCycle[r.injected%len(faultCycle)]); err != nil {
			return err
		}
	}
}

// rest keeps all nodes running for d. If the first write comes meanwhile, it returns faultInterval after that instead.
func (r *faultRun) rest(ctx context.Context, d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); {
		_, term, err := r.revive(ctx)
		if err != nil {
			return err
		}
		if r.detectFirstWrite(ctx, term) {
			end = time.Now().Add(faultInterval)
		}
		if !sleep.For(ctx, min(faultPollInterval, time.Until(end))) {
			return ctx.Err()
		}
	}
	return nil
}

// detectFirstWrite reports whether the first write has happened since the last call. If so, faults and
// elections are counted from now, which is in the given term.
func (r *faultRun) detectFirstWrite(ctx context.Context, term uint64) bool {
	if !r.awaitsWrite {
		return false
	}
	revision, err := r.revision(ctx)
	if err != nil || revision == r.firstRevision { // revive reports a lasting failure
		return false
	}
	if r.injected > 0 {
		r.logf("the command has begun to write; earlier faults do not count")
	}
	r.awaitsWrite = false
	r.injected = 0
	r.firstTerm = term
	return true
}

// revision returns the number of writes that the cluster has accepted.
func (r *faultRun) revision(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	page, err := r.client.RootsPage(ctx, 1, "")
	return page.Revision, err
}

// inject applies a fault, and undoes it even if ctx is done meanwhile.
func (r *faultRun) inject(ctx context.Context, f fault) error {
	node, _, err := r.revive(ctx)
	if err != nil {
		return err
	}
	role := "the leader"
	if !f.toLeader {
		nodes := r.cluster.Nodes
		node = nodes[(slices.Index(nodes, node)+1)%len(nodes)]
		role = "a follower"
	}
	if err := node.Signal(f.signal); err != nil {
		return err
	}
	r.injected++
	r.logf("%s %s, %s", f.name, node.ID, role)
	sleep.For(ctx, faultDuration)

	if f.signal == syscall.SIGSTOP {
		err = node.Signal(syscall.SIGCONT)
	} else {
		select {
		case <-node.Exited():
			err = node.Start()
		case <-time.After(2 * cmdutil.ShutdownTimeout):
			err = fmt.Errorf("node %s did not stop; see %s", node.ID, node.LogPath())
		}
	}
	if err != nil {
		return err
	}
	_, _, err = r.revive(ctx)
	return err
}

// revive waits until all nodes are ready and agree on a leader, which it returns with its term.
func (r *faultRun) revive(ctx context.Context) (leader *local.Node, term uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, cmdutil.StartTimeout)
	defer cancel()
	revivals := map[string]int{}
	for {
		// The user may have killed or paused nodes too.
		for _, n := range r.cluster.Nodes {
			select {
			case <-n.Exited():
				if revivals[n.ID] == maxRevivals {
					return nil, 0, fmt.Errorf("a node keeps exiting: %w", n.ExitError())
				}
				revivals[n.ID]++
				r.crashes.check(n)
				r.logf("%s exited unexpectedly (%s); starting it again", n.ID, n.Exit())
				err = n.Start()
			default:
				err = n.Signal(syscall.SIGCONT)
			}
			if err != nil {
				return nil, 0, err
			}
		}
		leader, term, err = r.agreedLeader(ctx)
		if err == nil || !sleep.For(ctx, devPollInterval) {
			return leader, term, err
		}
	}
}

// agreedLeader returns the leader and its term, if all nodes are ready and in that term.
func (r *faultRun) agreedLeader(ctx context.Context) (leader *local.Node, term uint64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var terms []uint64
	for _, n := range r.cluster.Nodes {
		if err := local.Ready(ctx, n.API); err != nil {
			return nil, 0, fmt.Errorf("node %s is not ready: %w", n.ID, err)
		}
		status, err := r.client.Cluster(client.WithEndpoint(ctx, n.API))
		if err != nil {
			return nil, 0, fmt.Errorf("node %s: %w", n.ID, err)
		}
		terms = append(terms, status.Term)
		if status.LeaderID == n.ID {
			leader = n
		}
	}
	if leader == nil || slices.Min(terms) != slices.Max(terms) {
		return nil, 0, errors.New("the nodes do not agree on a leader")
	}
	return leader, terms[0], nil
}

func (r *faultRun) logf(format string, args ...any) {
	render.Linef(r.stderr, "dev: %4.1fs  %s", time.Since(r.started).Seconds(), fmt.Sprintf(format, args...))
}
