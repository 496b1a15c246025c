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

// Responder holds the intended recipient of a call and the node that responded.
type Responder struct {
	// Want is the ID of the node that must respond. If empty, any node may.
	Want string
	// Name is the ID of the node that responded. It is set once Network.Call
	// returns without a *CallError, and stays empty if the network does not
	// authenticate peers.
	Name string
}

type responderKey struct{}

// WithResponder returns a context that carries a, for one Network.Call or several
// sequential ones.
func WithResponder(ctx context.Context, a *Responder) context.Context {
	return context.WithValue(ctx, responderKey{}, a)
}

// ResponderOf returns the Responder stored by WithResponder, or nil.
func ResponderOf(ctx context.Context) *Responder {
	a, _ := ctx.Value(responderKey{}).(*Responder)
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

// AuthenticatesPeers reports whether network authenticates its peers.
func AuthenticatesPeers(network Network) bool {
	layer, ok := network.Raft().(NamesPeers)
	return ok && layer.NamesPeers()
}
