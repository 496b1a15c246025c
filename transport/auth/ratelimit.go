package auth

import (
	"math"
	"net/http"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"
)

// maxPrincipals is the size of the LRU cache of per-principal rate limiters.
const maxPrincipals = 16384

// Hold renewals have a separate budget, so that a principal's other requests cannot make it lose a
// lease. A holder renews three times per lease, so the budget is enough for 10,000 processes of one
// principal with the default lease of 30 s.
const (
	renewPath = "/v1/holds/renew"
	// RenewalsPerSecond is the rate limit for hold renewals, unless the general limit is higher. The
	// burst is twice the rate.
	RenewalsPerSecond = 1000
)

// Limited is an Authenticator that rate-limits requests per principal (user, project and scope). Create
// one with NewLimited. It is safe for concurrent use.
type Limited struct {
	next               Authenticator
	requests, renewals budget
	now                func() time.Time
}

// NewLimited wraps next and allows each principal perSecond requests on average, in bursts of up to
// burst. perSecond must be positive. Hold renewals are limited separately; see RenewalsPerSecond.
func NewLimited(next Authenticator, perSecond float64, burst int) (*Limited, error) {
	requests, err := newBudget(perSecond, max(burst, 1))
	if err != nil {
		return nil, err
	}
	renewals, err := newBudget(max(perSecond, RenewalsPerSecond), max(burst, 2*RenewalsPerSecond))
	if err != nil {
		return nil, err
	}
	return &Limited{next: next, requests: requests, renewals: renewals, now: time.Now}, nil
}

// Authenticate implements Authenticator. A principal over its limit gets status 429.
func (l *Limited) Authenticate(r *http.Request) (Identity, error) {
	id, err := l.next.Authenticate(r)
	if err != nil || IsRecheck(r) {
		return id, err
	}
	bucket := &l.requests
	if r.Method == http.MethodPost && r.URL.Path == renewPath {
		bucket = &l.renewals
	}
	if err := bucket.take(id, l.now()); err != nil {
		return Identity{}, err
	}
	id.limiter = l
	return id, nil
}

// CountRequest counts one more request towards the rate limit of the Limited that returned i, without
// checking the credentials again. It fails as Authenticate would. Without a limit, it returns nil.
func (i Identity) CountRequest() error {
	if i.limiter == nil {
		return nil
	}
	return i.limiter.requests.take(i, i.limiter.now())
}

// budget is a token bucket for each principal.
type budget struct {
	limit      rate.Limit
	burst      int
	principals *lru.Cache[string, *rate.Limiter]
}

func newBudget(perSecond float64, burst int) (budget, error) {
	principals, err := lru.New[string, *rate.Limiter](maxPrincipals)
	return budget{rate.Limit(perSecond), burst, principals}, err
}

// take counts one request. If the budget is exhausted, it returns an *Error with status 429.
func (b *budget) take(id Identity, now time.Time) error {
	scope := ""
	if id.System {
		scope = "system"
	}
	if !id.Revoked.IsZero() { // a stolen token must not use up its user's budget
		scope = "revoked"
	}
	key := strings.Join([]string{id.User, id.Project, id.Domain, scope}, "\x00")
	limiter, ok := b.principals.Get(key)
	if !ok {
		limiter = rate.NewLimiter(b.limit, b.burst)
		if old, exists, _ := b.principals.PeekOrAdd(key, limiter); exists {
			limiter = old
		}
	}
	if limiter.AllowN(now, 1) {
		return nil
	}
	missing := math.Max(0, 1-limiter.TokensAt(now))
	return &Error{
		Status: http.StatusTooManyRequests, Message: "you have sent too many requests; slow down",
		RetryAfter: max(time.Duration(missing/float64(b.limit)*float64(time.Second)), time.Millisecond),
	}
}
