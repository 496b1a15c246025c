package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/treenode/treenode/transport/auth"
)

const (
	// rightsCheckInterval is the longest time for which a long response relies on Keystone's word, or
	// for which a watch that sends nothing goes unchecked.
	rightsCheckInterval = 5 * time.Second
	// recheckTimeout limits one authentication of a long response's caller.
	recheckTimeout = 3 * time.Second
	// methodKeystone is the only auth.Identity.Method whose check may need another service.
	methodKeystone = "keystone"
)

// recheck follows the caller of a long response, whose token, roles and policy may change meanwhile.
type recheck struct {
	c  *call
	id auth.Identity
	// authenticatedAt is when the authenticator was last asked.
	authenticatedAt time.Time
}

func (c *call) newRecheck() *recheck {
	return &recheck{c: c, id: c.out.identity, authenticatedAt: c.s.now()}
}

// due reports whether rightsCheckInterval has passed since the last authentication.
func (r *recheck) due() bool { return r.c.s.now().Sub(r.authenticatedAt) >= rightsCheckInterval }

// authorize updates r.id, and returns an error unless the caller could make the request now. It is cheap
// enough to precede each write.
func (r *recheck) authorize() error {
	if r.id.Method != methodKeystone || r.due() {
		if err := r.authenticate(); err != nil {
			return err
		}
	}
	if !r.c.s.policy.Allows(r.c.action, r.id, "") {
		return forbidden(r.c.action)
	}
	return nil
}

// authenticate fails if the credentials cannot be verified, except that an outage of Keystone leaves an
// identity in effect until its token expires.
func (r *recheck) authenticate() error {
	r.authenticatedAt = r.c.s.now()
	ctx, cancel := context.WithTimeout(auth.WithRecheck(context.WithoutCancel(r.c.r.Context())), recheckTimeout)
	defer cancel()
	id, err := r.c.s.auth.Authenticate(r.c.r.WithContext(ctx))
	if err == nil {
		r.id = id
		return nil
	}
	if e, ok := errors.AsType[*auth.Error](err); ok && e.Status == http.StatusServiceUnavailable &&
		r.id.Method == methodKeystone && r.authenticatedAt.Before(r.id.Expires) {
		return nil
	}
	return authError(err, http.Header{})
}
