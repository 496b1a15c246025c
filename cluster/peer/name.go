package peer

import "context"

type nameKey struct{}

// WithName returns a context for Handler.HandlePeer that carries the caller's node
// ID. A Network calls it after authenticating the caller.
func WithName(ctx context.Context, nodeID string) context.Context {
	return context.WithValue(ctx, nameKey{}, nodeID)
}

// Name returns the authenticated node ID of the caller of HandlePeer. It returns
// false if the network does not authenticate peers.
func Name(ctx context.Context) (nodeID string, ok bool) {
	nodeID, ok = ctx.Value(nameKey{}).(string)
	return nodeID, ok
}

// Answerer holds the intended recipient of a call and the node that responded.
type Answerer struct {
	// Want is the ID of the node that must respond. If empty, any node may.
	Want string
	// Name is the ID of the node that responded. It is set once Network.Call
	// returns without a *CallError, and stays empty if the network does not
	// authenticate peers.
	Name string
}

type responderKey struct{}

// WithAnswerer returns a context that carries a, for one Network.Call or several
// sequential ones.
func WithAnswerer(ctx context.Context, a *Answerer) context.Context {
	return context.WithValue(ctx, responderKey{}, a)
}

// AnswererOf returns the Answerer stored by WithAnswerer, or nil.
func AnswererOf(ctx context.Context) *Answerer {
	a, _ := ctx.Value(responderKey{}).(*Answerer)
	return a
}

// NamedStream is an accepted Raft stream whose dialer was authenticated as a node.
// A stream layer that returns such streams implements NamesPeers.
type NamedStream interface {
	PeerName() string
}

// NamesPeers is implemented by the stream layer of a Network that authenticates
// peers. If the method returns true, every accepted stream is a NamedStream.
type NamesPeers interface {
	NamesPeers() bool
}

// AreNamed reports whether network authenticates its peers.
func AreNamed(network Network) bool {
	layer, ok := network.Raft().(NamesPeers)
	return ok && layer.NamesPeers()
}
