package api

import (
	"errors"
	"net/http"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/internal/memberlist"
	"github.com/treenode/treenode/transport/wire"
)

// memberLister is a Node that knows the API URLs of the members.
type memberLister interface {
	MemberAPIs() *memberlist.List
}

var _, _ memberLister = (*cluster.Node)(nil), (*cluster.Supervised)(nil)

// errMustReconnect ends a watch whose client can learn the members only from a new response.
var errMustReconnect = errors.New("the watch ended because the members have changed")

// membersFor returns the list of members, or nil if the caller has not asked for it or must not get it.
func (s *server) membersFor(out *responseWriter, r *http.Request) *memberlist.List {
	node, ok := s.node.(memberLister)
	if !ok || !out.authenticated || out.batched || out.byProxy || len(r.Header[memberlist.Header]) == 0 {
		return nil
	}
	return node.MemberAPIs()
}

// setMembersHeader adds the list of members to the response, unless the caller already has it.
func (s *server) setMembersHeader(out *responseWriter, r *http.Request) {
	list := s.membersFor(out, r)
	if list == nil || list.Version == "" || list.Version == r.Header[memberlist.Header][0] {
		return
	}
	if out.Header().Get(wire.HeaderLeader) != "" {
		out.Header().Set(memberlist.Header, list.Encoded)
	}
}

// sendMembers sends the list of members if it has changed, because a watch may outlast all nodes that its client
// knows. It returns a channel that is closed at the next change.
func (w *watcher) sendMembers() (<-chan struct{}, error) {
	list := w.c.s.membersFor(w.c.out, w.c.r)
	switch {
	case list == nil:
		return nil, nil //nolint:nilnil // a nil channel is never ready
	case list.Version == "", list.Version == w.membersVersion:
	case w.namedLeader:
		if err := w.write(wire.Event{Members: list.Encoded}); err != nil {
			return nil, err
		}
		w.membersVersion = list.Version
	case w.c.s.node.LeaderAPI() != "": // the client ignores the lists of a response that names no leader
		return nil, errMustReconnect
	}
	return list.Replaced, nil
}
