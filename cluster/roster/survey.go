package roster

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/fault"
)

// maxSurveyRounds limits how often a survey continues with the addresses of a later
// configuration.
const maxSurveyRounds = 3

// respondent is another server of this cluster that has received this server's report.
type respondent struct {
	addr  string
	hello peer.Hello
	clearanceResponse
}

// survey is what a server that waits for clearance has learned from the other nodes.
type survey struct {
	evidence
	respondents map[string]respondent // by Raft ID
	failures    map[string]error      // by queried address; nil if a node responded there
	// own is this server's configuration. latest is the configuration of the most
	// recent log among the respondents and this server.
	own, latest []raft.Server
	// outdated means that the cluster has other members or voters than own says, or
	// may have, if a respondent has not reported them.
	outdated bool
	// joinSilent lists the join addresses at which nothing responded. joinAnswered
	// counts those at which another node did.
	joinSilent   []string
	joinAnswered int
}

// survey reports this server's state to the members of its configuration, to the
// nodes at the join addresses, and to the members of any later configuration that
// these know. The directory under suspicion thus does not choose who checks it.
func (r *Roster) survey(own []raft.Server) *survey {
	s := &survey{respondents: map[string]respondent{}, failures: map[string]error{}, own: own, latest: own}
	var join [][]string // the addresses that each entry resolves to
	for _, entry := range r.Join {
		if entry != r.Network.Addr() {
			join = append(join, r.resolve([]string{entry}))
		}
	}
	addresses := slices.Concat(join...)
	var aliases []string // other names of this process
	for range maxSurveyRounds {
		for _, member := range s.latest {
			if !r.IsSelf(member) {
				addresses = append(addresses, string(member.Address))
			}
		}
		aliases = append(aliases, r.queryAll(s, addresses)...)
		r.findLatest(s)
	}
	s.failures[r.Network.Addr()] = nil // even if this node cannot reach itself
	for _, resolved := range join {
		for _, addr := range resolved {
			switch {
			case addr == r.Network.Addr() || slices.Contains(aliases, addr):
			case s.failures[addr] == nil:
				s.joinAnswered++
			case !slices.ContainsFunc(resolved, func(other string) bool { return s.failures[other] == nil && isSameMachine(addr, other) }):
				s.joinSilent = append(s.joinSilent, addr)
			}
		}
	}
	s.joinSilent = slices.Compact(slices.Sorted(slices.Values(s.joinSilent)))
	return s
}

// isSameMachine guesses whether two addresses of one host name belong to one machine. A name
// may also stand for all nodes, but these then share an IP version.
func isSameMachine(a, b string) bool {
	x, errX := netip.ParseAddrPort(a)
	y, errY := netip.ParseAddrPort(b)
	return errX == nil && errY == nil && (x.Addr().Is4() != y.Addr().Is4() || x.Addr().IsLoopback() != y.Addr().IsLoopback())
}

// queryAll concurrently queries the addresses that s has not queried yet. It returns
// those at which this process itself responded.
func (r *Roster) queryAll(s *survey, addresses []string) (aliases []string) {
	addresses = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(addresses))), func(addr string) bool {
		_, queried := s.failures[addr]
		return queried
	})
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, addr := range addresses {
		wg.Go(func() {
			h, resp, err := r.query(addr)
			mu.Lock()
			defer mu.Unlock()
			switch s.failures[addr] = err; {
			case err != nil:
			case resp != nil:
				s.respondents[h.RaftID] = respondent{addr, h, *resp}
				s.addEvidence(resp)
				r.adoptLeaderTime(resp.Time, resp.Applied)
			case h.RaftID == r.Self && h.Start == r.Start():
				aliases = append(aliases, addr)
			case h.RaftID == r.Self && !h.NeedsClearance:
				s.duplicateAddr = h.Peer
			}
		})
	}
	wg.Wait()
	return aliases
}

// query greets the node at addr. If that is another server of this cluster, query
// also sends it this server's report, and returns the response.
func (r *Roster) query(addr string) (peer.Hello, *clearanceResponse, error) {
	ctx := context.Background()
	h, err := r.GreetNode(ctx, addr, "")
	if err != nil || h.RaftID == r.Self || h.ClusterID != r.Owner.ClusterID() {
		return h, nil, err
	}
	ctx, cancel := context.WithTimeout(peer.WithResponder(ctx, &peer.Responder{Want: h.NodeID}), peer.HelloTimeout)
	defer cancel()
	resp, err := r.reportTo(ctx, addr, clearanceRequest{Report: r.clearance.claim, Waiting: true, Copied: len(r.clearance.copiedFiles) > 0})
	return h, resp, err
}

// findLatest sets s.latest and s.outdated. It compares logs as Raft does in an
// election. Current terms would mislead, because a waiting server may raise its own.
func (r *Roster) findLatest(s *survey) {
	own := r.clearance.claim
	term, index, unknown := own.LastTerm, own.LastIndex, false
	for _, a := range s.respondents {
		switch {
		case a.Log == nil:
			if !a.Suspect && a.hello.Last > own.LastIndex {
				unknown = true
			}
		case cmp.Or(cmp.Compare(a.Log.Term, term), cmp.Compare(a.Log.Index, index)) > 0:
			term = a.Log.Term
			index = a.Log.Index
			s.latest = a.Log.servers()
		}
	}
	s.outdated = unknown || !maps.Equal(suffrages(s.own), suffrages(s.latest))
}

func suffrages(servers []raft.Server) map[raft.ServerID]raft.ServerSuffrage {
	all := make(map[raft.ServerID]raft.ServerSuffrage, len(servers))
	for _, s := range servers {
		all[s.ID] = s.Suffrage
	}
	return all
}

// tally counts how the voters of a configuration responded.
type tally struct {
	voters              int // including this server, if it votes
	responded, suspects int
	unreachable         []string
	certificateRejected bool // a certificate is the reason why some voter is unreachable
}

// waitCode returns code, unless the wait for the unreachable voters is due to a certificate.
func (t tally) waitCode(code fault.Code) fault.Code {
	if t.certificateRejected {
		return fault.AwaitCertificate
	}
	return code
}

func (t tally) others() int { return t.responded + len(t.unreachable) }

// needed returns how many other voters form a majority with this server. A non-voter
// counts as the voter that it may have become since.
func (t tally) needed() int { return (t.others() + 1) / 2 }

func (t tally) isEnough() bool { return t.responded >= t.needed() }

func (s *survey) tally(servers []raft.Server, self string) (t tally) {
	for _, voter := range servers {
		if voter.Suffrage != raft.Voter {
			continue
		}
		t.voters++
		a, responded := s.respondentFor(voter)
		switch {
		case string(voter.ID) == self:
		case !responded:
			name := peer.NodeOf(string(voter.ID))
			if err := s.failures[string(voter.Address)]; err != nil && fault.OfConnection(err) == fault.CertificateRejected {
				t.certificateRejected = true
				name += " (a certificate is not taken)" // name the cause: the node may be up, with intact data
			}
			t.unreachable = append(t.unreachable, name)
		case a.Suspect:
			t.responded++
			t.suspects++
		default:
			t.responded++
		}
	}
	return t
}

// silentMembers returns the node IDs of the other servers in s.own that have not responded.
func (s *survey) silentMembers(self string) (nodes []string) {
	for _, member := range s.own {
		if _, responded := s.respondentFor(member); !responded && string(member.ID) != self {
			nodes = append(nodes, peer.NodeOf(string(member.ID)))
		}
	}
	return nodes
}

// respondentFor returns the response of a server, or of the member that its node has
// become after a rebuild.
func (s *survey) respondentFor(server raft.Server) (respondent, bool) {
	if a, ok := s.respondents[string(server.ID)]; ok {
		return a, true
	}
	for _, a := range s.respondents {
		if a.hello.Member && a.hello.NodeID == peer.NodeOf(string(server.ID)) {
			return a, true
		}
	}
	return respondent{}, false
}

// isSuperseded reports whether this directory has taken the place of a later one: its node
// is now a member under another Raft ID that does not respond. A directory that is neither
// copied nor at that member's address is the old machine of a node that was removed.
func (s *survey) isSuperseded(self, addr string, copied bool) bool {
	return slices.ContainsFunc(s.latest, func(member raft.Server) bool {
		_, responded := s.respondents[string(member.ID)]
		return string(member.ID) != self && peer.NodeOf(string(member.ID)) == peer.NodeOf(self) && !responded && (copied || string(member.Address) == addr)
	})
}

// errNoRespondent means that no other member could be asked.
var errNoRespondent = errors.New("no other member responds")

// confirmDispensable returns nil if the leader, queried through any respondent,
// confirms that the cluster can continue without this server. dataLost means that
// nothing but a rebuild can clear this server.
func (r *Roster) confirmDispensable(s *survey, dataLost bool) error {
	err := errNoRespondent
	for _, id := range slices.Sorted(maps.Keys(s.respondents)) {
		a := s.respondents[id]
		ctx, cancel := context.WithTimeout(peer.WithResponder(context.Background(), &peer.Responder{Want: a.hello.NodeID}), 2*peer.HelloTimeout)
		err = r.Send(ctx, a.addr, peer.VerbAdmin, Admin{Op: "spare", ID: r.Self, DataLost: dataLost})
		cancel()
		if err == nil {
			return nil
		}
	}
	return err
}
