package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/certs"
	"github.com/treenode/treenode/transport/raftnet"
)

// maxLag is how many entries a member may be behind and count as caught up.
const maxLag = 1000

// The other nodes are asked surveyAttempts times, surveyInterval apart, before a restart is postponed.
const (
	surveyAttempts = 4
	surveyInterval = time.Second
)

var errNotMember = errors.New("the node is not a cluster member")

// peerSurvey is what the members say about themselves. It is asked over the peer port with the node's own
// certificate, because root has no login on the machine, and the agent's token can't read the cluster.
type peerSurvey struct {
	self   peerState
	others []peerState // without those that are known not to vote
	// dispensable is set if the leader has confirmed that a majority follows it without this node.
	dispensable bool
}

// peerState is a member's response. err is set if there is none.
type peerState struct {
	name string
	peer.Hello
	err error
}

// surveyPeers asks the members that the node's data directory lists. The survey is empty if it lists none.
func (in *Installation) surveyPeers(ctx context.Context) (peerSurvey, error) {
	node, err := in.nodeCommand(ctx)
	if err != nil {
		return peerSurvey{}, err
	}
	var dataDir string
	var files certs.PeerFiles
	err = node.readPaths(map[string]*string{"data-dir": &dataDir, "peer-ca": &files.CA, "peer-cert": &files.Cert, "peer-key": &files.Key})
	if err != nil {
		return peerSurvey{}, err
	}
	listed, err := datadir.ReadPeers(dataDir)
	if err != nil || len(listed.Members) == 0 {
		return peerSurvey{}, err
	}
	network, err := dialAsNode(peer.NodeOf(listed.RaftID), files)
	if err != nil {
		return peerSurvey{}, err
	}
	defer network.Close() //nolint:errcheck // it has only asked
	network.SetClusterID(listed.ClusterID)
	caller := roster.NewCaller(network, func(string) string { return "" })
	all := make([]peerState, len(listed.Members))
	var wg sync.WaitGroup
	for i, m := range listed.Members {
		wg.Go(func() {
			p := peerState{name: peer.NodeOf(m.RaftID)}
			p.Hello, p.err = caller.GreetNode(ctx, m.Peer, p.name)
			if p.err == nil && p.RaftID != m.RaftID {
				p.err = fmt.Errorf("a different server, %s, responds at the node's address", p.RaftID)
			}
			all[i] = p
		})
	}
	wg.Wait()
	s := peerSurvey{self: peerState{name: peer.NodeOf(listed.RaftID), err: errNotMember}}
	asked := ""
	for i, p := range all {
		if listed.Members[i].RaftID == listed.RaftID {
			s.self = p
			continue
		}
		if p.err == nil {
			asked = listed.Members[i].Peer
		}
		if !p.NonVoter {
			s.others = append(s.others, p)
		}
	}
	if asked != "" {
		ctx, cancel := context.WithTimeout(ctx, peer.ChangeTimeout)
		defer cancel()
		s.dispensable = caller.Send(ctx, asked, peer.VerbAdmin, roster.Admin{Op: "spare", ID: listed.RaftID}) == nil
	}
	return s, nil
}

// dialAsNode returns a peer network with the node's certificates. It handles no calls.
func dialAsNode(name string, files certs.PeerFiles) (*raftnet.Net, error) {
	config := raftnet.Config{Listen: "127.0.0.1:0"}
	if files.Given() {
		own, err := certs.OpenPeer(name, files, hclog.NewNullLogger())
		if err != nil {
			return nil, err
		}
		config.ServerTLS = own.ServerTLS()
		config.ClientTLS = own.ClientTLS()
		config.PeerName = certs.PeerName
	}
	return raftnet.Listen(config)
}

// trouble says why a member does not count as up, or returns "".
func (s peerSurvey) trouble(p peerState) string {
	newest := s.self.Applied
	for _, other := range s.others {
		newest = max(newest, other.Applied)
	}
	switch {
	case p.err != nil && fault.OfConnection(p.err) == fault.ConnectionRefused:
		return "is down"
	case p.err != nil:
		return fmt.Sprintf("does not respond (%v)", p.err)
	case p.NeedsClearance || !p.Member:
		return "does not vote yet"
	case p.Applied+maxLag < newest:
		return "is catching up"
	}
	return ""
}

// absent describes the other members that are not up.
func (s peerSurvey) absent() (all []string) {
	for _, p := range s.others {
		if why := s.trouble(p); why != "" {
			all = append(all, p.name+" "+why)
		}
	}
	slices.Sort(all)
	return all
}

// postponeRestart returns nil if the node may restart now. Of one or two voters, none can ever be spared,
// so waiting would not help.
func (s peerSurvey) postponeRestart() *PostponedError {
	absent := s.absent()
	// The list of members does not say who votes. But if two others are a majority, nobody else has a vote.
	responding := 0
	for _, p := range s.others {
		if p.err == nil {
			responding++
		}
	}
	onlyNonVotersAbsent := s.dispensable && responding <= 2 && responding+len(absent) == len(s.others)
	if len(absent) == 0 || len(s.others) < 2 || s.self.NonVoter || onlyNonVotersAbsent {
		return nil
	}
	return &PostponedError{reason: strings.Join(absent, ", ")}
}

// awaitRestart returns nil as soon as the node may restart, or the reason why it still may not after
// surveyAttempts. One slow response, or an election, postpones nothing.
func (in *Installation) awaitRestart(ctx context.Context) *PostponedError {
	for attempt := 1; ; attempt++ {
		peers, err := in.surveyPeers(ctx)
		if err != nil {
			return &PostponedError{reason: fmt.Sprintf("it cannot query the other nodes: %v", err)}
		}
		postponed := peers.postponeRestart()
		if postponed == nil || attempt == surveyAttempts {
			return postponed
		}
		if !sleep.For(ctx, surveyInterval) {
			return postponed
		}
	}
}

// checkCaughtUp returns nil if the node is up, so that another one may restart.
func (in *Installation) checkCaughtUp(ctx context.Context) error {
	s, err := in.surveyPeers(ctx)
	switch why := s.trouble(s.self); {
	case err != nil || s.self.name == "":
		return err
	case why != "":
		return fmt.Errorf("it %s", why)
	case s.self.Applied+maxLag < s.self.Last:
		return errors.New("it is catching up")
	case len(s.others) >= 2 && !s.dispensable:
		return errors.New("the other nodes have no leader")
	}
	return nil
}
