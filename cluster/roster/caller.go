package roster

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/fault"
)

// Caller sends requests to other nodes. It does not need a running node, so a node
// with a corrupt data directory can use it too.
type Caller struct {
	network peer.Network
	// memberAt returns the node ID of the member at addr, or "" if there is none.
	memberAt      func(addr string) (nodeID string)
	authenticated bool // the network verifies node IDs
}

// NewCaller returns a Caller that uses network. The member function returns the
// node ID of the member at an address, or "" if there is none.
func NewCaller(network peer.Network, member func(addr string) (nodeID string)) Caller {
	return Caller{network, member, peer.AuthenticatesPeers(network)}
}

// Call wraps peer.Network.Call. If the network authenticates peers, a call to a
// member's address is delivered only to that member, not to a node that has taken
// over its address or has another node's key.
func (a Caller) Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error) {
	if a.authenticated && peer.ResponderOf(ctx) == nil {
		if id := a.memberAt(addr); id != "" {
			ctx = peer.WithResponder(ctx, &peer.Responder{Want: id})
		}
	}
	return a.network.Call(ctx, addr, verb, body)
}

// Greet requests the Hello of the node at addr. If addr belongs to a member, only
// that member may respond.
func (a Caller) Greet(ctx context.Context, addr string) (peer.Hello, error) {
	return a.GreetNode(ctx, addr, a.memberAt(addr))
}

// GreetNode is like Greet but requires a response from nodeID, or from any node if
// nodeID is empty. If the network authenticates peers, the IDs in the response are
// checked against the authenticated identity.
func (a Caller) GreetNode(ctx context.Context, addr, nodeID string) (peer.Hello, error) {
	ctx, cancel := context.WithTimeout(ctx, peer.HelloTimeout)
	defer cancel()
	var h peer.Hello
	identity := peer.Responder{Want: nodeID}
	b, err := a.Call(peer.WithResponder(ctx, &identity), addr, peer.VerbHello, nil)
	if err == nil {
		err = json.Unmarshal(b, &h)
	}
	if err == nil && identity.Name != "" && (h.NodeID != identity.Name || peer.NodeOf(h.RaftID) != identity.Name) {
		err = errs.New(errs.Invalid, nil, "the peer authenticated as node %s at %s, but claims to be server %s of node %s", identity.Name, addr, h.RaftID, h.NodeID)
	}
	if err != nil {
		return peer.Hello{}, err
	}
	return h, nil
}

// Send sends a JSON request that the peer serves with Handle. It returns an
// *errs.Error if the peer rejected the request, and otherwise any error from Call.
func (a Caller) Send(ctx context.Context, addr string, verb peer.Verb, request any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return errs.New(errs.Internal, err, "cannot encode the request to the peer")
	}
	b, err := a.Call(ctx, addr, verb, body)
	if err != nil {
		return err
	}
	var v callResult
	if err := json.Unmarshal(b, &v); err != nil {
		return errs.New(errs.OutcomeUnknown, err, "cannot decode the peer's response")
	}
	if v.Code != "" {
		return errs.New(v.Code, nil, "%s", v.Message)
	}
	return nil
}

// callResult is the response to a JSON request. It carries an *errs.Error across
// the network with its code; the zero value means success.
type callResult struct {
	Code    errs.Code `json:"code,omitempty"`
	Message string    `json:"message,omitempty"`
}

// Handle decodes a JSON request, passes it to handle and encodes the result for
// Send.
func Handle[T any](body []byte, handle func(T) error) ([]byte, error) {
	var request T
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, &peer.Error{Code: peer.CodeBadRequest, Message: err.Error()}
	}
	var v callResult
	var e *errs.Error
	switch err := handle(request); {
	case errors.As(err, &e):
		v = callResult{e.Code, e.Text()}
	case err != nil:
		return nil, err
	}
	return json.Marshal(v)
}

// Admin is an administrative request to a member. A follower forwards operations
// that only the leader can perform.
type Admin struct {
	Op string `json:"op"` // "remove", "transfer", "spare", ...
	ID string `json:"id,omitempty"`
	// Swift applies to the "room" operation: the disk must also not be slow.
	Swift bool `json:"swift,omitempty"`
	// DataLost applies to the "spare" operation: the server cannot vote until it is rebuilt.
	DataLost bool `json:"data_lost,omitempty"`
}

// AwaitsRecovery returns an error if the member h reports that the cluster will never have
// a leader again. The error is for a node that needs one, and says what helps.
func AwaitsRecovery(h peer.Hello) error {
	if fault.Code(h.TroubleCode) != fault.MajorityLost {
		return nil
	}
	return fault.Mark(fault.AwaitRecovery, errors.New(h.Trouble))
}

// CheckCallerIs returns an error if the caller is authenticated as a node other than
// nodeID.
func CheckCallerIs(ctx context.Context, nodeID string) *peer.Error {
	if authenticated, ok := peer.Name(ctx); ok && authenticated != nodeID {
		return &peer.Error{Code: peer.CodeRefused, Message: "node " + authenticated + " may not send requests in the name of node " + nodeID}
	}
	return nil
}
