package api

import (
	"context"
	"encoding/hex"
	"math"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/internal/fault"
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
	resp.Invited = c.s.invited
	if resp.Trouble == "" {
		resp.Trouble = c.s.policy.Trouble()
		if resp.Trouble != "" {
			resp.TroubleCode = string(fault.PolicyInvalid)
		}
	}
	if c.s.backups != nil {
		resp.Backups = c.s.backups()
	}
	if c.s.lowMemory != nil {
		resp.LowMemory = c.s.lowMemory()
	}
	if c.s.webhook != nil {
		resp.Webhook = c.s.webhook.Status()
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
			member := showMember(m)
			member.Invited = resp.Invited
			resp.Members = append(resp.Members, member)
		}
		resp.Agents = c.agentVersions()
		resp.Findings = diagnosis.Of(resp, time.Now())
	} else if resp.Trouble != "" { // a failed node can't query the other members
		diagnosis.TroubleOf(wire.Member{ID: resp.NodeID, Trouble: resp.Trouble, TroubleCode: resp.TroubleCode, Invited: resp.Invited}, (*diagnosis.Findings)(&resp.Findings))
	}
	return response{body: resp}, nil
}

func showStatus(s cluster.Status) wire.Cluster {
	status := wire.Cluster{
		ClusterID: s.ClusterID, NodeID: s.NodeID, State: s.State, LeaderID: s.LeaderID, LeaderAPI: s.LeaderAPI,
		Term: s.Term, Commit: s.Commit, Applied: s.Applied, Trouble: s.Trouble, TroubleCode: s.TroubleCode, Failures: s.Failures,
		Encryption: showEncryption(s.Encryption), SetAside: s.SetAside, Unready: s.Unready, SlowFlushMillis: s.SlowFlush.Milliseconds(),
	}
	if s.TimeOffset != nil {
		status.TimeOffsetMillis = new(s.TimeOffset.Milliseconds())
	}
	for _, o := range s.OtherClusters {
		status.OtherClusters = append(status.OtherClusters, wire.OtherCluster{ClusterID: o.ClusterID, Peer: o.Peer, NodeID: o.NodeID})
	}
	if q := s.Silence; q.Hosts > 0 {
		status.SilentHosts = &wire.SilentHosts{Count: q.Hosts, Of: q.Of, Since: q.Since, InService: q.InService}
	}
	for _, h := range s.Lately {
		status.Lately = append(status.Lately, wire.Happening{Kind: h.Kind, What: h.What, Code: h.Code, Count: h.Count, First: h.First, Last: h.Last})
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
		Healthy: m.Healthy, Applied: m.Applied, Version: m.Version, Demoted: m.Demoted, Unready: m.Unready, Stalled: m.Stalled,
		Error: m.Error, ErrorCode: m.ErrorCode, Trouble: m.Trouble, TroubleCode: m.TroubleCode,
	}
	if m.FairQueue {
		member.QueueOrder = wire.OrderFair
	}
	if m.Replaced {
		member.Replaced = &wire.Replacement{By: m.Successor, RemovalInSeconds: int64(m.RemovalIn / time.Second)}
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

func (c *call) clusterAgain() (response, error) { return c.clusterResponse(nil) }

func (c *call) addMember() (response, error) {
	var body wire.AddMember
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	for _, required := range []struct{ field, value string }{{"raft_id", body.RaftID}, {"peer", body.Peer}} {
		if required.value == "" {
			return response{}, reject(wire.CodeInvalid, required.field, "the field must not be empty")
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
		return response{}, reject(wire.CodeInvalid, "life_seconds", "the lifetime is %d seconds; it must be from a minute to 30 days", body.LifeSeconds)
	}
	life := time.Duration(body.LifeSeconds) * time.Second
	if body.Token == "" {
		return c.joinTokenResponse(c.s.node.MakeJoinToken(c.originContext(), body.Node, life))
	}
	node, ok := c.s.node.(joinTokenAdder)
	if !ok {
		return response{}, reject(wire.CodeInvalid, "token", "this node does not accept a join token chosen by the caller; leave out \"token\"")
	}
	token, err := node.AddJoinToken(c.originContext(), body.Token, body.Node, life)
	return c.joinTokenResponse(token, body.Token, err)
}

// joinTokenAdder is implemented by nodes that store a join token of the caller's choice.
type joinTokenAdder interface {
	AddJoinToken(ctx context.Context, text, node string, life time.Duration) (cluster.JoinToken, error)
}

var (
	_ joinTokenAdder = (*cluster.Node)(nil)
	_ joinTokenAdder = (*cluster.Supervised)(nil)
)

// joinTokenAgain responds to a repeated request for a join token.
func (c *call) joinTokenAgain() (response, error) {
	var body wire.MakeJoinToken
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if body.Token == "" {
		return response{}, reject(wire.CodeRequestIDReused, wire.HeaderRequestID, "this request has already created a token, whose secret cannot be shown again; use a new request id to create another")
	}
	tokens, err := c.s.node.JoinTokens(c.r.Context())
	if err != nil {
		return response{}, err
	}
	for _, t := range tokens {
		if strings.Contains(body.Token, "-"+t.ID+"-") {
			return c.joinTokenResponse(t, body.Token, nil)
		}
	}
	return response{}, reject(wire.CodeMemberNotFound, "token", "this request has already created a token, which has since been revoked; use a new request id to create another")
}

func (c *call) joinTokenResponse(token cluster.JoinToken, secret string, err error) (response, error) {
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
