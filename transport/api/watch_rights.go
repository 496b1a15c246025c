package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// rightsCheckInterval is how often a watch authenticates and authorizes its caller again, because
// tokens expire and policies change.
const rightsCheckInterval = 5 * time.Second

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
	}
	return c.Consumer == "" || r.consumers
}

// refreshRights updates the watch's rights, and returns an error if the caller may no longer watch. If
// the authenticator is unavailable, the previous rights stay in effect.
func (w *watcher) refreshRights() error {
	w.rightsCheckedAt = w.c.s.now()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.c.r.Context()), w.c.s.timeout)
	defer cancel()
	id, err := w.c.s.auth.Authenticate(w.c.r.WithContext(ctx))
	var authErr *auth.Error
	if errors.As(err, &authErr) && authErr.Status != http.StatusUnauthorized {
		return nil
	}
	if err != nil {
		return authError(err, http.Header{})
	}
	if !w.c.s.policy.Allows(w.c.action, id, "") {
		return forbidden(w.c.action)
	}
	f, current := &w.format.filter, w.c.s.rightsOf(id)
	if f.rights == current {
		return nil
	}
	w.unsubscribe() // it subscribes again, in the group for its new rights
	f.rights = current
	if (f.project != "" || !f.consumer.IsZero()) && !f.consumers {
		return forbidden(policy.ReadConsumers)
	}
	return nil
}
