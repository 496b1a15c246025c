package roster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/cluster/witness"
)

// After each start, a server needs clearance to vote, because its data directory
// may have been rolled back to an older copy (see package witness). Until then it
// does not vote, campaign or accept entries, but it does serve stale reads.
//
//   - Enough other voters must respond to form a majority with this server; without
//     them nothing could be committed anyway. None of them may have a record of a
//     later state of this server.
//   - A server whose file identities show that its directory was copied is suspect.
//     It waits until a majority without any suspect has a leader. That leader then
//     rebuilds it under a new Raft ID, as after corruption, because the leader
//     still counts what the old ID acknowledged. If too many directories were
//     copied for such a majority to exist, all voters must respond instead, so a
//     site that was moved as a whole continues with its data.
//   - A non-voter needs no clearance, because no majority depends on its data. If it
//     was demoted while it was down and too few of its former peers are left, it
//     relies on the leader's word for that. A suspect does not: until entries arrive, it
//     could form a majority of its outdated configuration with a peer that lags.
//
// A rollback that another member reports is treated as corruption (see
// cluster.Supervise).
//
// Cleared servers keep reporting their state to each other, which also detects a
// machine that was rolled back while running.

const (
	// clearanceInterval is how often a server requests clearance, and
	// reportInterval is how often a cleared server reports its state to the others.
	clearanceInterval = 250 * time.Millisecond
	reportInterval    = time.Second
	// removalConfirmDelay is how long a leader must keep reporting that this server
	// is not a member. It is longer than a leader without followers stays in
	// office.
	removalConfirmDelay = 3 * time.Second
)

// clearance tracks whether this server may vote.
type clearance struct {
	claim       witness.Claim // the directory's state at startup
	copiedFiles []string      // files whose identity shows that they were copied
	record      datadir.Seat
	peers       witness.Records

	removedSince time.Time // when a leader first reported removal; used only by KeepSeat

	granted    chan struct{}
	once       sync.Once
	waitReason atomic.Pointer[string] // why clearance is not granted yet
	allCleared atomic.Bool            // all voters have been cleared since this start
	demoted    atomic.Bool            // the leader has reported that this server is a non-voter
}

// isRemoved reports whether, according to the leader, this server was removed from
// the cluster while it could not be notified. A single response is not enough: it
// may reflect an uncommitted removal that is lost with its leader.
func (s *clearance) isRemoved(t reportSummary) bool {
	switch {
	case !t.removed:
		s.removedSince = time.Time{}
	case s.removedSince.IsZero():
		s.removedSince = time.Now()
	}
	return t.removed && time.Since(s.removedSince) >= removalConfirmDelay
}

func (s *clearance) isGranted() bool { return signal.Closed(s.granted) }

// Seated returns a channel that is closed once this server may vote and accept
// entries.
func (r *Roster) Seated() <-chan struct{} { return r.clearance.granted }

// Waiting returns the reason why this server may not vote yet, or "" if there is
// none.
func (r *Roster) Waiting() string {
	if why := r.clearance.waitReason.Load(); why != nil && !r.clearance.isGranted() {
		return *why
	}
	return ""
}

// Start returns a nonce that identifies this start of the server.
func (r *Roster) Start() string { return r.clearance.claim.Nonce }

// OpenSeat durably increments the start counter, before any peer can learn of this
// start, and checks whether the data directory was copied.
func (r *Roster) OpenSeat(hasLog bool) error {
	s := &r.clearance
	record, err := datadir.ReadSeat(r.DataDir)
	if err != nil {
		r.Log.Warn("the note about this directory is damaged: it can't be told whether it was copied", "error", err)
	}
	now, err := datadir.Look(r.DataDir)
	if err != nil {
		return err
	}
	if !record.Trusted {
		s.copiedFiles = record.Traces.Moved(now)
	}
	record.Starts++
	nonce, err := datadir.NewInstance()
	if err != nil {
		return err
	}
	if err := record.Save(r.DataDir); err != nil {
		return err
	}
	s.record = record
	heard, err := datadir.ReadHeard(r.DataDir)
	if err != nil {
		r.Log.Warn("the note of what the other members had can't be read: they are asked again", "error", err)
	}
	s.peers.Load(heard.Servers)
	s.peers.Save = func(all []witness.Claim) error { return datadir.Heard{Servers: all}.Save(r.DataDir) }
	s.claim = witness.Claim{Server: r.Self, Starts: record.Starts, Nonce: nonce, Peer: r.Network.Addr(), Trusted: record.Trusted}
	if err := r.Remembers(&s.claim); err != nil {
		return err
	}
	// A server that stopped between its first vote and its first entry knows no voters
	// to ask, and would wait for clearance forever.
	if !hasLog || s.claim.LastIndex == 0 && len(s.copiedFiles) == 0 {
		r.grantClearance() // without a log there is nothing to roll back
	}
	return nil
}

// NoteDemoted records that, according to the leader, this server is a non-voter in
// a committed configuration. That stays true while it waits for clearance, because
// only cleared servers are promoted.
func (r *Roster) NoteDemoted() { r.clearance.demoted.Store(true) }

// grantClearance lets this server vote and accept entries.
func (r *Roster) grantClearance() {
	s := &r.clearance
	s.once.Do(func() {
		now, err := datadir.Look(r.DataDir)
		if err == nil && (s.record.Trusted || !maps.Equal(now, s.record.Traces)) {
			s.record.Traces, s.record.Trusted = now, false
			err = s.record.Save(r.DataDir)
		}
		if err != nil { // the next start checks again
			r.Log.Warn("the note about this directory could not be written: the next start makes it", "error", err)
		}
		close(s.granted)
	})
}

// KeepSeat requests clearance to vote until it is granted, and then periodically
// reports this server's state to the others until the node stops.
func (r *Roster) KeepSeat() {
	lastLogged := ""
	for !r.clearance.isGranted() {
		state, err := r.requestClearance()
		if err != nil {
			r.Stop(err)
			return
		}
		if state != lastLogged && state != "" {
			r.Log.Info("this server does not vote yet", "reason", state)
		}
		lastLogged = state
		r.clearance.waitReason.Store(&state)
		select {
		case <-r.clearance.granted:
		case <-r.Stopped():
			return
		case <-time.After(clearanceInterval):
		}
	}
	if len(r.clearance.copiedFiles) > 0 {
		r.Log.Warn("this directory was moved or copied, and nothing in it is missing as far as the other members know", "changed", r.clearance.copiedFiles)
	}
	tick := time.NewTicker(reportInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if err := r.reportProgress(); err != nil {
				r.Stop(err)
				return
			}
		case <-r.Stopped():
			return
		}
	}
}

// requestClearance queries the other voters once, and returns what this server is
// still waiting for. The error is a *datadir.DamageError if the directory must not
// be used, or replica.ErrRemoved.
func (r *Roster) requestClearance() (state string, err error) {
	servers, err := r.Servers()
	if err == nil && len(servers) == 0 && len(r.clearance.copiedFiles) > 0 {
		return "its directory is a copy from before its first log entry, and holds no data; start it with an empty directory", nil
	}
	if err != nil || !slices.ContainsFunc(servers, func(s raft.Server) bool { return r.IsSelf(s) && s.Suffrage == raft.Voter }) {
		if err == nil && len(servers) > 0 { // a non-voter's acknowledgements are not counted
			r.grantClearance()
		}
		return "", nil
	}
	t := r.reportToVoters(context.Background(), servers, r.clearance.claim)
	switch {
	case r.clearance.isRemoved(t):
		return "", replica.ErrRemoved
	case t.duplicateAddr != "":
		return "server " + r.Self + " runs at " + t.duplicateAddr + ", and this is a copy of its directory; give this node an empty directory and a node id of its own", nil
	case t.rollback != "":
		return "", &datadir.DamageError{Path: r.DataDir, Reason: "it is an older copy of itself: " + t.rollback, Forgotten: true}
	case t.responded < t.voters/2 && r.clearance.demoted.Load():
		if len(r.clearance.copiedFiles) > 0 {
			return "it was demoted, and its directory was copied or restored since it last ran; start it with an empty directory, and with current members in --join", nil
		}
		r.grantClearance()
		return "", nil
	case t.responded < t.voters/2:
		return fmt.Sprintf("it has to hear from %d of the other voters whether its directory is up to date; silent: %s",
			t.voters/2, strings.Join(t.unreachable, ", ")), nil
	case len(r.clearance.copiedFiles) == 0:
		r.grantClearance()
		return "", nil
	}
	why := "its directory was copied or put back since it ran last (" + strings.Join(r.clearance.copiedFiles, ", ") + ")"
	// This server counts as a suspect too.
	if t.voters-t.suspects-1 > t.voters/2 {
		if err := r.checkClusterSurvivesWithoutSelf(servers); err != nil {
			return why + "; it waits for a majority of the others to have a leader, to be filled by that: " + err.Error(), nil
		}
		return "", &datadir.DamageError{Path: r.DataDir, Reason: why + ", and may lack what it confirmed", Forgotten: true}
	}
	if len(t.unreachable) > 0 {
		return why + ", as were others'; all voters have to answer; silent: " + strings.Join(t.unreachable, ", "), nil
	}
	r.grantClearance()
	return "", nil
}

// checkClusterSurvivesWithoutSelf returns nil if the leader, queried through any other member,
// confirms that the cluster can continue without this server.
func (r *Roster) checkClusterSurvivesWithoutSelf(servers []raft.Server) error {
	err := error(errs.New(errs.NoLeader, nil, "no other member answers"))
	for _, s := range servers {
		if r.IsSelf(s) {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*peer.HelloTimeout)
		err = r.Ask(ctx, string(s.Address), peer.VerbAdmin, Admin{Op: "spare", ID: r.Self})
		cancel()
		if err == nil {
			return nil
		}
	}
	return err
}
