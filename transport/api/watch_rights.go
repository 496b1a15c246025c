package api

import (
	"cmp"
	"errors"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// rights are what the policy lets the caller of a watch see.
type rights struct{ consumers, vocabulary, audit, users bool }

func (s *server) rightsOf(id auth.Identity) rights {
	allows := func(action string) bool { return s.policy.Allows(action, id, "") }
	return rights{
		consumers: allows(policy.ReadConsumers), vocabulary: allows(policy.ReadVocabulary), audit: allows(policy.ReadAudit), users: allows(policy.ReadUsers),
	}
}

// canSee reports whether the caller may see a value.
func (r rights) canSee(c wire.Change) bool {
	switch c.Kind {
	case "class_name", "trait_name":
		return r.vocabulary
	case string(tree.ChangedUser):
		return r.users
	case string(tree.ChangedUnclaimed): // as for GET /v1/unclaimed
		return r.consumers
	}
	return c.Consumer == "" || r.consumers
}

// includes reports whether r has every right of other.
func (r rights) includes(other rights) bool {
	return (r.consumers || !other.consumers) && (r.vocabulary || !other.vocabulary) && (r.audit || !other.audit) && (r.users || !other.users)
}

var (
	// errRightsLost ends a watch.
	errRightsLost = errors.New("the watch ended because its caller has lost a permission")
	// errFewerRights means that events which are already encoded must not be sent. The watch reads them
	// again from its sentIndex.
	errFewerRights = errors.New("the watch ended because its caller's read permissions were reduced")
)

// checkRights precedes each write, and updates the watch's rights. If the caller may no longer watch, it
// tells them why and returns errRightsLost. In the middle of an event, the loss of any right ends the watch
// without a word, and the client resumes from its cursor.
func (w *watcher) checkRights() error {
	f, err := &w.format.filter, w.caller.authorize()
	before, current := f.rights, w.c.s.rightsOf(w.caller.id)
	if err == nil && f.needsConsumers() && !current.consumers {
		err = forbidden(policy.ReadConsumers)
	}
	if err == nil && current == before {
		return nil
	}
	w.unsubscribe() // it subscribes again, in the group for its new rights
	f.rights = current
	switch {
	case err == nil && current.includes(before):
		return nil
	case w.midEvent:
		return errRightsLost
	case err != nil:
		w.ending = true
		return cmp.Or(w.write(wire.Event{Error: wireError(err)}), errRightsLost)
	case w.sub != nil:
		w.sub, w.sentIndex = nil, w.sub.drain().after
	}
	return errFewerRights
}
