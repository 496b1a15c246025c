package api

import (
	"encoding/hex"
	"math"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

func (c *call) digest() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	sum, err := c.s.node.Digest(c.r.Context(), view)
	if err != nil {
		return response{}, err
	}
	return response{body: wire.Digest{
		State: stateOf(view), Digest: hex.EncodeToString(sum[:]),
		Providers: view.Tree.NumProviders(), Consumers: view.Tree.NumConsumers(), Details: view.Tree.NumDetails(),
	}}, nil
}

func (c *call) cluster() (response, error) {
	resp := showStatus(c.s.node.Status())
	if resp.Trouble == "" {
		resp.Trouble = c.s.policy.Trouble()
	}
	withMembers, err := c.boolParam("members")
	if err != nil {
		return response{}, err
	}
	if withMembers {
		members, err := c.s.node.Members(c.r.Context())
		if err != nil {
			return response{}, err
		}
		for _, m := range members {
			resp.Members = append(resp.Members, showMember(m))
		}
		resp.Findings = diagnosis.Of(resp, time.Now())
	} else if resp.Trouble != "" { // a failed node can't query the other members
		diagnosis.Trouble(resp.NodeID, resp.Trouble, (*diagnosis.Findings)(&resp.Findings))
	}
	return response{body: resp}, nil
}

func showStatus(s cluster.Status) wire.Cluster {
	status := wire.Cluster{
		ClusterID: s.ClusterID, NodeID: s.NodeID, State: s.State, LeaderID: s.LeaderID, LeaderAPI: s.LeaderAPI,
		Term: s.Term, Commit: s.Commit, Applied: s.Applied, Trouble: s.Trouble, Failures: s.Failures,
		Encryption: showEncryption(s.Encryption), SetAside: s.SetAside,
	}
	for _, o := range s.OtherClusters {
		status.OtherClusters = append(status.OtherClusters, wire.OtherCluster{ClusterID: o.ClusterID, Peer: o.Peer, NodeID: o.NodeID})
	}
	if q := s.Silence; q.Hosts > 0 {
		status.SilentHosts = &wire.SilentHosts{Count: q.Hosts, Of: q.Of, Since: q.Since, InService: q.InService}
	}
	for _, h := range s.Lately {
		status.Lately = append(status.Lately, wire.Happening{Kind: h.Kind, What: h.What, Count: h.Count, First: h.First, Last: h.Last})
	}
	return status
}

func showEncryption(e *cluster.Encryption) *wire.Encryption {
	if e == nil {
		return nil
	}
	enc := &wire.Encryption{Active: e.Active.Name, InUse: []string{}}
	for _, key := range e.InUse {
		if key.IsPlain() {
			enc.Plain = true
		} else {
			enc.InUse = append(enc.InUse, key.Name)
		}
	}
	return enc
}

func showMember(m cluster.Member) wire.Member {
	role := "nonvoter"
	if m.Voter {
		role = "voter"
	}
	member := wire.Member{
		ID: m.NodeID, RaftID: m.RaftID, Peer: m.Peer, API: m.API, Role: role, Leader: m.Leader,
		Healthy: m.Healthy, Applied: m.Applied, Version: m.Version, Error: m.Error, Trouble: m.Trouble,
	}
	if m.ClockOffset != nil {
		millis := m.ClockOffset.Milliseconds()
		member.ClockOffsetMillis = &millis
	}
	for _, c := range m.Certificates {
		member.Certificates = append(member.Certificates, wire.Certificate{Use: c.Use, Ends: c.Ends, Hosts: c.Hosts})
	}
	return member
}

// clusterResponse responds to a membership change with err, or else with this node's view of the
// cluster.
func (c *call) clusterResponse(err error) (response, error) {
	if err != nil {
		return response{}, err
	}
	return response{body: showStatus(c.s.node.Status())}, nil
}

func (c *call) addMember() (response, error) {
	var body wire.AddMember
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	for _, required := range []struct{ field, value string }{{"raft_id", body.RaftID}, {"peer", body.Peer}} {
		if required.value == "" {
			return response{}, reject(wire.CodeInvalid, required.field, "a value is needed")
		}
	}
	return c.clusterResponse(c.s.node.AddMember(c.originContext(), body.RaftID, body.Peer, !body.NonVoter))
}

func (c *call) removeMember() (response, error) {
	return c.clusterResponse(c.s.node.RemoveMember(c.originContext(), c.r.PathValue("id")))
}

func (c *call) transfer() (response, error) {
	var body wire.Transfer
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.clusterResponse(c.s.node.TransferLeadership(c.originContext(), body.To))
}

func (c *call) listJoinTokens() (response, error) {
	tokens, err := c.s.node.JoinTokens(c.r.Context())
	if err != nil {
		return response{}, err
	}
	resp := wire.JoinTokens{Tokens: []wire.JoinToken{}}
	for _, t := range tokens {
		resp.Tokens = append(resp.Tokens, showJoinToken(t))
	}
	return response{body: resp}, nil
}

func (c *call) makeJoinToken() (response, error) {
	var body wire.MakeJoinToken
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if body.LifeSeconds <= 0 || body.LifeSeconds > math.MaxInt32 {
		return response{}, reject(wire.CodeInvalid, "life_seconds", "%d; a token lives from a minute to 30 days", body.LifeSeconds)
	}
	token, secret, err := c.s.node.MakeJoinToken(c.originContext(), body.Node, time.Duration(body.LifeSeconds)*time.Second)
	if err != nil {
		return response{}, err
	}
	// The response contains a secret and must not be cached.
	c.out.Header().Set("Cache-Control", "no-store")
	return response{body: wire.MadeJoinToken{JoinToken: showJoinToken(token), Token: secret}}, nil
}

func (c *call) revokeJoinToken() (response, error) {
	return c.clusterResponse(c.s.node.RevokeJoinToken(c.originContext(), c.r.PathValue("id")))
}

func showJoinToken(t cluster.JoinToken) wire.JoinToken {
	token := wire.JoinToken{ID: t.ID, Node: t.Node, By: t.By, Made: t.Made, Expires: t.Expires, UsedBy: t.UsedBy}
	if !t.Used.IsZero() {
		token.Used = &t.Used
	}
	return token
}
