package keystone

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/singleflight"

	"github.com/treenode/treenode/transport/auth"
)

const (
	// maxCachedTokens is the size of the cache of valid tokens.
	maxCachedTokens = 16384
	// maxConcurrentValidations limits the concurrent requests to Keystone. maxWaiting limits the
	// validations that are running or queued.
	maxConcurrentValidations = 16
	maxWaiting               = 512
	// unavailableRetryAfter is the Retry-After sent to clients while Keystone is unavailable.
	unavailableRetryAfter = 2 * time.Second
)

// Authenticator validates tokens with Keystone. Create one with New. It is safe for concurrent use.
type Authenticator struct {
	service   *service
	challenge string
	config    Config
	cacheTime time.Duration
	attempts  *auth.Attempts
	log       hclog.Logger
	now       func() time.Time

	digest   *auth.Digester
	cache    *lru.Cache[auth.Digest, cachedToken]
	inFlight singleflight.Group
	slots    chan struct{}
	waiting  atomic.Int64
	failing  atomic.Bool // whether the last request to Keystone failed
}

// cachedToken is a validated token. After freshUntil it must be revalidated, but it stays in the cache
// as evidence that it is not a guess.
type cachedToken struct {
	*token
	freshUntil time.Time
}

// New returns an authenticator for a configuration read by Load. attempts may be nil. New does not
// contact Keystone. Errors name the invalid configuration key.
func New(c Config, attempts *auth.Attempts, log hclog.Logger) (*Authenticator, error) {
	return newAuthenticator(c, attempts, log, time.Now)
}

func newAuthenticator(c Config, attempts *auth.Attempts, log hclog.Logger, now func() time.Time) (*Authenticator, error) {
	s, err := newService(c, now)
	if err != nil {
		return nil, err
	}
	if log == nil {
		log = hclog.NewNullLogger()
	}
	if !c.rolesRequired() {
		log.Warn("any valid token is accepted as a service token: service_token_roles_required is false")
	}
	cache, err := lru.New[auth.Digest, cachedToken](maxCachedTokens)
	if err != nil {
		return nil, err
	}
	return &Authenticator{
		service: s, config: c, challenge: `Keystone uri="` + c.WWWAuthenticateURI + `"`,
		cacheTime: time.Duration(max(c.TokenCacheTime, 0)) * time.Second,
		attempts:  attempts, log: log, now: now, digest: auth.NewDigester(), cache: cache,
		slots: make(chan struct{}, maxConcurrentValidations),
	}, nil
}

func (a *Authenticator) unauthenticated() error {
	return auth.Unauthenticated("The request you have made requires authentication.", a.challenge)
}

// Authenticate implements auth.Authenticator.
func (a *Authenticator) Authenticate(r *http.Request) (auth.Identity, error) {
	id, lastToken, err := a.authenticate(r)
	if errors.Is(err, errInvalid) {
		if !errors.Is(err, errNoLongerValid) && a.attempts.Failed(r, lastToken) {
			a.log.Warn("rejected a request with an invalid token", "from", r.RemoteAddr)
		}
		return auth.Identity{}, a.unauthenticated()
	}
	return id, err
}

// authenticate verifies the request's user token and service token. It also returns the last token that
// it checked, which on failure is the bad one.
func (a *Authenticator) authenticate(r *http.Request) (id auth.Identity, lastToken string, err error) {
	rawToken := auth.Token(r)
	if !auth.Plausible(rawToken) {
		return auth.Identity{}, rawToken, errInvalid
	}
	var service *token
	hasServiceRole := false
	if serviceToken := r.Header.Get(auth.ServiceTokenHeader); serviceToken != "" {
		if !auth.Plausible(serviceToken) {
			return auth.Identity{}, serviceToken, errInvalid
		}
		var err error
		if service, err = a.lookUp(r, serviceToken, false); err != nil {
			return auth.Identity{}, serviceToken, err
		}
		hasServiceRole = service.hasAnyRole(a.config.ServiceTokenRoles)
		if !hasServiceRole && a.config.rolesRequired() {
			return auth.Identity{}, serviceToken, errInvalid
		}
	}
	t, err := a.lookUp(r, rawToken, hasServiceRole)
	if err != nil {
		return auth.Identity{}, rawToken, err
	}
	if !hasServiceRole && !t.permits(r, a.config.ServiceType) {
		return auth.Identity{}, rawToken, errInvalid
	}
	if service != nil {
		return t.identity.ForwardedBy(service.identity), rawToken, nil
	}
	return t.identity, rawToken, nil
}

// lookUp validates a token, using the cache if possible.
func (a *Authenticator) lookUp(r *http.Request, rawToken string, allowExpired bool) (*token, error) {
	now, key := a.now(), a.digest.Of(rawToken)
	cached, wasValid := a.cache.Get(key)
	if wasValid && now.Before(cached.freshUntil) {
		if !allowExpired && !now.Before(cached.expires) {
			return nil, errNoLongerValid
		}
		return cached.token, nil
	}
	// A token that was once valid bypasses the attempt limiter. Otherwise a client that guesses tokens,
	// or keeps sending an expired one, would lock out others at the same address.
	if !wasValid {
		if err := a.attempts.Begin(r); err != nil {
			return nil, err
		}
	}
	t, err := a.validateShared(r.Context(), key, rawToken, allowExpired)
	switch {
	case errors.Is(err, errInvalid) && wasValid:
		return nil, errNoLongerValid
	case errors.Is(err, errInvalid):
		return nil, errInvalid
	case err != nil:
		return nil, &auth.Error{
			Status: http.StatusServiceUnavailable, Message: "The Keystone service is temporarily unavailable.", RetryAfter: unavailableRetryAfter, Err: err,
		}
	case !allowExpired && !a.now().Before(t.expires):
		return nil, errNoLongerValid
	}
	return t, nil
}

var (
	// errNoLongerValid is errInvalid for a token that has expired or was valid before.
	errNoLongerValid = fmt.Errorf("%w: it has expired or was revoked", errInvalid)
	errQueueFull     = errors.New("too many requests are waiting for Keystone")
	errTimeout       = errors.New("keystone did not respond in time")
)

// validateShared validates a token with Keystone, sharing one request among concurrent callers. If ctx
// ends first it returns, but the request continues for the benefit of other callers.
func (a *Authenticator) validateShared(ctx context.Context, key auth.Digest, rawToken string, allowExpired bool) (*token, error) {
	name := string(key[:])
	if allowExpired {
		name += "+"
	}
	done := a.inFlight.DoChan(name, func() (any, error) {
		t, err := a.validateLimited(rawToken, allowExpired)
		a.recordResult(key, t, err)
		return t, err
	})
	select {
	case <-ctx.Done():
		return nil, errTimeout
	case res := <-done:
		if res.Err != nil {
			return nil, res.Err
		}
		return res.Val.(*token), nil //nolint:errcheck,forcetypeassert // always a *token
	}
}

// validateLimited waits for a free slot and then validates the token with Keystone.
func (a *Authenticator) validateLimited(rawToken string, allowExpired bool) (*token, error) {
	if a.waiting.Add(1) > maxWaiting {
		a.waiting.Add(-1)
		return nil, errQueueFull
	}
	defer a.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(context.Background(), a.service.http.Timeout)
	defer cancel()
	select {
	case a.slots <- struct{}{}:
		defer func() { <-a.slots }()
	case <-ctx.Done():
		return nil, errTimeout
	}
	return a.service.validate(ctx, rawToken, allowExpired)
}

// recordResult caches a valid token and logs changes in Keystone's availability. Rejections are not
// cached, because Keystone may accept the token a moment later.
func (a *Authenticator) recordResult(key auth.Digest, t *token, err error) {
	switch {
	case errors.Is(err, errQueueFull):
		return
	case err != nil && !errors.Is(err, errInvalid):
		if a.failing.CompareAndSwap(false, true) {
			a.log.Error("cannot validate tokens with Keystone; only cached tokens are accepted", "error", err)
		}
		return
	case a.failing.CompareAndSwap(true, false):
		a.log.Info("Keystone is available again")
	}
	if err == nil && a.cacheTime > 0 {
		a.cache.Add(key, cachedToken{t, a.now().Add(a.cacheTime)})
	}
}
