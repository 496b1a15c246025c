package storetest

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// Node is a node of a cluster without Raft.
type Node struct {
	// API is the URL that the node's API is said to have.
	API string
	// Describe, where not nil, stands in for the members.
	Describe []cluster.Member
	// Tokens are the join tokens that are listed.
	Tokens []cluster.JoinToken
	// Cluster is the cluster's id; empty for "c1".
	Cluster string
	// Clock, where not nil, says when an entry is made; else it is now.
	Clock func(index uint64) tree.Time
	// Behind is by how many commands a stale read is behind.
	Behind int

	id string
	*shared
}

// shared is what the nodes of a cluster have in common.
type shared struct {
	requests []string
	mu       sync.Mutex
	machine  *fsm.Machine
	feed     *feed.Feed
	index    uint64
	views    []*fsm.View // the newest ones, as many as Behind needs
	nodes    []*Node
	leader   *Node
	failure  *cluster.Error
	before   func(fsm.Command)
	calls    []string
}

// New makes a cluster of one node, which leads. It goes by the newest rules, as new
// clusters do.
func New() *Node {
	first := *fsm.New(nil).View()
	first.Tree = first.Tree.WithRules(tree.RulesNewest)
	n := (&Node{shared: &shared{machine: fsm.NewFrom(&first), feed: feed.New(0)}}).Join()
	n.leader = n
	return n
}

// Join makes one more node of the cluster, which follows.
func (n *Node) Join() *Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	other := &Node{id: "n" + strconv.Itoa(len(n.nodes)+1), shared: n.shared}
	n.nodes = append(n.nodes, other)
	return other
}

// Lead makes the node the leader.
func (n *Node) Lead() { n.elect(n) }

// LoseLeader leaves the cluster without a leader until a node leads.
func (n *Node) LoseLeader() { n.elect(nil) }

func (n *Node) elect(leader *Node) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leader = leader
}

// Fail has every call to the cluster fail with the code, until it is empty.
func (n *Node) Fail(code cluster.Code, message string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failure = nil
	if code != "" {
		n.failure = &cluster.Error{Code: code, Message: message}
	}
}

// BeforeNext runs f once, before the next command is applied. It may propose
// others.
func (n *Node) BeforeNext(f func(fsm.Command)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.before = f
}

// failed needs the lock. An untyped nil, since a nil *cluster.Error is an error.
func (n *Node) failed() error {
	if n.failure != nil {
		return n.failure
	}
	return nil
}

// led needs the lock: it is failed, or the lack of a leader.
func (n *Node) led() error {
	if n.failure == nil && n.leader == nil {
		return &cluster.Error{Code: cluster.CodeNoLeader, Message: "no leader is known"}
	}
	return n.failed()
}

// Propose applies a command.
func (n *Node) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	n.mu.Lock()
	before := n.before
	n.before = nil
	n.mu.Unlock()
	if before != nil {
		before(c)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.led(); err != nil {
		return fsm.Result{}, err
	}
	var origin *fsm.Origin
	if o, ok := cluster.OriginOf(ctx); ok {
		origin = new(o.Logged())
	}
	return n.apply(c, origin, func([]byte) []byte { return nil })
}

// Choose answers a question.
func (n *Node) Choose(_ context.Context, q cluster.Question) (fsm.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.led(); err != nil {
		return fsm.Result{}, err
	}
	view := n.machine.View()
	chosen, err := q.On(view, view.Tree, n.Now(), 0, new(candidates.Chooser))
	if err != nil {
		return fsm.Result{}, &cluster.Error{Code: cluster.CodeDeadline, Message: err.Error()}
	}
	if chosen.Answer != nil {
		return *chosen.Answer, nil
	}
	return n.apply(chosen.Command, nil, func(encoded []byte) []byte { return q.Note(&chosen, encoded) })
}

// Renew tells which claims are gone. No silence ends the others: EndHolds does.
func (n *Node) Renew(_ context.Context, consumers []tree.UUID) (cluster.Renewed, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.led(); err != nil {
		return cluster.Renewed{}, err
	}
	view := n.machine.View()
	told := cluster.Renewed{Index: view.Index}
	for _, consumer := range consumers {
		if h, _ := view.Tree.HoldOf(consumer); h.Lease == 0 {
			told.Gone = append(told.Gone, consumer)
		}
	}
	return told, nil
}

// Beat is of no consequence: nobody is ever silent here.
func (n *Node) Beat(context.Context, cluster.Beat) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.led()
}

// EndHolds ends all claims that end by themselves, as if their holders had been silent and
// their time was over.
func (n *Node) EndHolds() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var leased tree.EndHolds
	txn := tree.Txn{}
	for consumer, h := range n.machine.View().Tree.Holds(tree.UUID{}) {
		if h.Lease == 0 {
			txn.Ops = append(txn.Ops, tree.Release{Consumers: []tree.UUID{consumer}})
			continue
		}
		leased.Holds = append(leased.Holds, tree.EndedHold{Consumer: consumer, Revision: h.Revision})
	}
	if leased.Holds != nil {
		txn.Ops = append(txn.Ops, leased)
	}
	if txn.Ops == nil {
		return nil
	}
	id, err := cluster.RequestIDAt(max(n.now(fsm.Command{}), n.machine.View().LogTime()), n.machine.View().Tree.Rules())
	if err != nil {
		return err
	}
	_, err = n.apply(fsm.Command{RequestID: id, Txn: txn}, nil, func([]byte) []byte { return nil })
	return err
}

// ChooseInTurn answers a question, or tells after a moment that there is no room: nobody waits
// behind others here.
func (n *Node) ChooseInTurn(ctx context.Context, q cluster.Question, t cluster.Turn) (fsm.Result, *cluster.Waiting, error) {
	for until := time.Now().Add(min(t.For, turnWait)); ; time.Sleep(turnPause) {
		r, err := n.Choose(ctx, q)
		if err != nil || r.Refused == nil || r.Refused.Code != tree.CodeCapacityExceeded && r.Refused.Code != tree.CodeLimitExceeded {
			return r, nil, err
		}
		if ctx.Err() != nil || !time.Now().Before(until) {
			w := &cluster.Waiting{Ticket: cmp.Or(t.Ticket, "0-"+q.RequestID.String()), Cause: "room", Limit: r.Refused.Limit}
			if w.Limit != nil {
				w.Cause = "limit"
			}
			return fsm.Result{}, w, nil
		}
	}
}

const (
	turnWait  = 100 * time.Millisecond
	turnPause = 5 * time.Millisecond
)

// apply needs the lock. A command's note goes into the same entry.
func (n *Node) apply(c fsm.Command, origin *fsm.Origin, note func([]byte) []byte) (fsm.Result, error) {
	command, err := c.Encode()
	if err != nil {
		return fsm.Result{}, &cluster.Error{Code: cluster.CodeInvalid, Message: err.Error()}
	}
	commands := [][]byte{command}
	if more := note(command); more != nil {
		commands = append(commands, more)
	}
	if n.views = append(n.views, n.machine.View()); len(n.views) > n.Behind {
		n.views = n.views[len(n.views)-max(n.Behind, 1):]
	}
	n.index++
	entry := fsm.EncodeBatch(n.now(c), commands)
	if origin != nil {
		entry = fsm.EncodeOrigins(n.now(c), commands, slices.Repeat([]*fsm.Origin{origin}, len(commands)))
	}
	results, err := n.machine.Apply(n.index, entry)
	if err != nil {
		return fsm.Result{}, &cluster.Error{Code: cluster.CodeHalted, Message: "halted", Err: err}
	}
	n.feed.Add(feed.Entry{Index: n.index, Data: entry, Results: results})
	n.feed.Reach(n.index)
	return results[0], nil
}

// Changes are those that were applied.
func (n *Node) Changes(after uint64) (feed.Page, error) { return n.feed.After(after) }

// Changed is what a request has changed.
func (n *Node) Changed(_ context.Context, index uint64, requestID tree.UUID) *tree.Touched {
	return n.feed.Changed(index, requestID)
}

// now is when the command's entry is made. A test's own clock may stand before
// that of the tests that ran earlier, and package uuid never goes back in time.
func (n *Node) now(c fsm.Command) tree.Time {
	if n.Clock != nil {
		return n.Clock(n.index)
	}
	now := time.Now().UnixMicro()
	if id := uuid.UUID(c.RequestID); id.Version() == 7 {
		now = max(now, time.Unix(id.Time().UnixTime()).UnixMicro())
	}
	return tree.Time(now)
}

// RequestID makes an id for a command.
func (n *Node) RequestID() (tree.UUID, error) {
	return cluster.RequestIDAt(n.Now(), n.machine.View().Tree.Rules())
}

// Now is the cluster's time.
func (n *Node) Now() tree.Time {
	if n.Clock != nil {
		return n.Clock(n.View().Index)
	}
	return max(n.View().LogTime(), tree.Time(time.Now().UnixMicro()))
}

// Read returns the newest state, or for a stale read that of Behind commands ago.
func (n *Node) Read(_ context.Context, level cluster.Level, index uint64) (*fsm.View, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	err := n.failed()
	if level == cluster.Linearizable {
		err = n.led()
	}
	if err != nil {
		return nil, err
	}
	view := n.machine.View()
	if level == cluster.Session && index > view.Index {
		return nil, &cluster.Error{Code: cluster.CodeDeadline, Message: "the index did not arrive in time"}
	}
	if level == cluster.Stale && n.Behind > 0 && len(n.views) > 0 {
		return n.views[0], nil
	}
	return view, nil
}

// View is the newest state, whatever fails.
func (n *Node) View() *fsm.View { return n.machine.View() }

// Ready is nil while there is a leader and nothing fails.
func (n *Node) Ready(context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.led()
}

// Digest is that of the view's tree.
func (n *Node) Digest(_ context.Context, v *fsm.View) ([32]byte, error) { return v.Digest(), nil }

// NoteRequest notes for Requests what the audit would say.
func (n *Node) NoteRequest(o cluster.Origin, what, outcome string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.requests = append(n.requests, o.User+": "+what+": "+outcome)
}

// Requests are what the audit would say of requests, as "user: method path: outcome".
func (n *Node) Requests() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.requests)
}

// ClusterID is that of Cluster, or c1.
func (n *Node) ClusterID() string { return cmp.Or(n.Cluster, "c1") }

// LeaderAPI is the URL of the leader's API.
func (n *Node) LeaderAPI() string { return n.Status().LeaderAPI }

// Status is what the node knows of the cluster.
func (n *Node) Status() cluster.Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := cluster.Status{
		NodeID: n.id, RaftID: n.raftID(), ClusterID: n.ClusterID(), State: "follower",
		Term: 3, Commit: n.index, Applied: n.index,
	}
	if n.leader != nil {
		s.LeaderID, s.LeaderAPI = n.leader.id, n.leader.API
	}
	if n.leader == n {
		s.State = "leader"
	}
	return s
}

func (n *Node) raftID() string { return n.id + "@a" }
