package cluster

import "context"

// ReadLocal returns the newest state that this node has, without contacting other nodes. It is for
// diagnosis and rescue. An error is an *Error.
//
// With a leader, it equals a Stale read. Without one, the node cannot tell which entries of its log are
// committed, and after a start it has applied nothing but its snapshot. ReadLocal then includes the whole
// log, so the view has every change that this node has stored, and may have some that were never
// acknowledged and will be discarded.
func (n *Node) ReadLocal(ctx context.Context) (*View, error) {
	view, err := n.Read(ctx, Stale, 0)
	if err != nil || n.replica.LeaderID() != "" {
		return view, err
	}
	return n.replica.LoggedView()
}

// ReadLocal calls [Node.ReadLocal] on the active node. While the node is down, it equals a Stale read.
func (s *Supervised) ReadLocal(ctx context.Context) (*View, error) {
	if n := s.node.Load(); n != nil {
		return n.ReadLocal(ctx)
	}
	return s.Read(ctx, Stale, 0)
}
