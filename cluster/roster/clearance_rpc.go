package roster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/cluster/witness"
)

// This file implements peer.VerbSeat, with which servers report their state to each
// other.

// clearanceResponse is the response to a server that requests clearance or reports
// its state.
type clearanceResponse struct {
	// Rollback describes the state that the caller has lost, according to the
	// responder's records.
	Rollback string `json:"forgotten,omitempty"`
	// DuplicateAddr is the address of another process that runs with the caller's
	// Raft ID.
	DuplicateAddr string `json:"twin,omitempty"`
	// Suspect means that the responder's directory was copied too, possibly
	// together with the caller's. It stays set until all voters are cleared.
	Suspect bool `json:"suspect,omitempty"`
	// Time is the cluster time if the responder is the leader, and otherwise 0. See
	// time.go.
	Time int64 `json:"time,omitempty"`
	// Waiting means that the responder is not cleared to vote yet.
	Waiting bool `json:"waits,omitempty"`
	// Removed means that the responder is the leader and the caller is no longer a
	// member.
	Removed bool `json:"removed,omitempty"`
}

// reportSummary aggregates the responses of the other voters.
type reportSummary struct {
	voters, responded, suspects, waiting int
	unreachable                          []string
	rollback, duplicateAddr              string
	removed                              bool
}

// reportToVoters sends this server's state to all other voters and aggregates their
// responses.
func (r *Roster) reportToVoters(ctx context.Context, servers []raft.Server, c witness.Claim) reportSummary {
	body, err := json.Marshal(c)
	if err != nil {
		panic(err) // a Claim always encodes
	}
	ctx, cancel := context.WithTimeout(ctx, peer.HelloTimeout)
	defer cancel()
	responses, failures := make([]*clearanceResponse, len(servers)), make([]error, len(servers))
	var t reportSummary
	var wg sync.WaitGroup
	for i, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if t.voters++; r.IsSelf(s) {
			continue
		}
		wg.Go(func() { responses[i], failures[i] = r.reportTo(ctx, s, body) })
	}
	wg.Wait()
	for i, s := range servers {
		switch a := responses[i]; {
		case s.Suffrage != raft.Voter || r.IsSelf(s):
		case a == nil:
			name := peer.NodeOf(string(s.ID))
			if strings.Contains(failures[i].Error(), "certificate") { // name the cause: the node may be up, with intact data
				name += " (a certificate is not taken)"
			}
			t.unreachable = append(t.unreachable, name)
		default:
			t.responded++
			if a.Suspect {
				t.suspects++
			}
			r.adoptLeaderTime(a.Time)
			if a.Waiting {
				t.waiting++
			}
			t.removed = t.removed || a.Removed
			t.rollback, t.duplicateAddr = cmp.Or(t.rollback, a.Rollback), cmp.Or(t.duplicateAddr, a.DuplicateAddr)
		}
	}
	return t
}

// reportTo sends claim to one server, and returns an error if it does not respond.
// A server that predates VerbSeat, or that no longer regards this one as a member,
// has no record of it, so its rejection counts as an empty response.
func (r *Roster) reportTo(ctx context.Context, s raft.Server, claim []byte) (*clearanceResponse, error) {
	b, err := r.Call(ctx, string(s.Address), peer.VerbSeat, claim)
	var rejected *peer.Error
	if errors.As(err, &rejected) && (rejected.Code == peer.CodeBadRequest || rejected.Code == peer.CodeRefused) {
		return &clearanceResponse{}, nil
	}
	var a clearanceResponse
	if err == nil {
		err = json.Unmarshal(b, &a)
	}
	if err != nil {
		return nil, err
	}
	return &a, nil
}

// reportProgress reports this server's current state to the others, and saves what
// they have reported. It returns an error if this server was rolled back while
// running or was removed.
func (r *Roster) reportProgress() error {
	servers, err := r.Servers()
	if err != nil {
		return nil //nolint:nilerr // the node is stopping
	}
	members := make([]string, len(servers))
	for i, s := range servers {
		members[i] = string(s.ID)
	}
	if err := r.clearance.peers.Keep(members); err != nil {
		r.Log.Warn("the note of what the other members have could not be written", "error", err)
	}
	for retried := false; ; retried = true {
		c := r.clearance.claim
		if err := r.RemembersNow(&c); err != nil {
			return nil //nolint:nilerr // the log store reports its own failures
		}
		t := r.reportToVoters(context.Background(), servers, c)
		if r.clearance.isRemoved(t) {
			return replica.ErrRemoved
		}
		if t.rollback == "" {
			if t.responded == t.voters-1 && t.waiting == 0 {
				r.clearance.allCleared.Store(true)
			}
			return nil
		}
		// The log can be shorter for a moment while a leader replaces its tail, so
		// check twice.
		if retried {
			return &datadir.DamageError{Path: r.DataDir, Reason: "it was put back while the node ran: " + t.rollback, Forgotten: true}
		}
		select {
		case <-r.Stopped():
			return nil
		case <-time.After(reportInterval):
		}
	}
}

// TellLast reports this server's final state to the others before a clean shutdown.
func (r *Roster) TellLast(ctx context.Context) {
	servers, err := r.Servers()
	c := r.clearance.claim
	if err != nil || !r.clearance.isGranted() || r.RemembersNow(&c) != nil {
		return
	}
	r.reportToVoters(ctx, servers, c)
}

// AnswerSeat handles peer.VerbSeat.
func (r *Roster) AnswerSeat(ctx context.Context, body []byte) ([]byte, error) {
	var c witness.Claim
	if err := json.Unmarshal(body, &c); err != nil {
		return nil, &peer.Error{Code: peer.CodeBadRequest, Message: err.Error()}
	}
	if rejected := SpeaksFor(ctx, peer.NodeOf(c.Server)); rejected != nil {
		return nil, rejected
	}
	if servers, err := r.Servers(); err != nil || !slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == c.Server }) {
		// Keep no records of non-members.
		return json.Marshal(clearanceResponse{Removed: err == nil && r.Leads() != nil})
	}
	// If a directory and its copy are both started, the one that is already running
	// wins.
	if known, ok := r.clearance.peers.Of(c.Server); ok && known.Nonce != c.Nonce && known.Peer != c.Peer {
		if h, err := r.GreetNode(ctx, known.Peer, peer.NodeOf(c.Server)); err == nil && h.RaftID == c.Server && h.Start == known.Nonce {
			return json.Marshal(clearanceResponse{DuplicateAddr: known.Peer})
		}
	}
	rollback, err := r.clearance.peers.Tell(c)
	if err != nil {
		return nil, &peer.Error{Code: peer.CodeNotReady, Message: "what server " + c.Server + " has could not be written down: " + err.Error()}
	}
	a := clearanceResponse{Suspect: len(r.clearance.copiedFiles) > 0 && !r.clearance.allCleared.Load(), Waiting: !r.clearance.isGranted()}
	if rollback != nil {
		a.Rollback = rollback.Error()
	}
	if now, ok := r.time.now(); ok && r.Leads() != nil {
		a.Time = int64(now)
	}
	return json.Marshal(a)
}
