package auth

import (
	"math"
	"net/http"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"
)

// principalsMax bounds the principals whose rates are remembered: the last ones.
const principalsMax = 16384

// Renewals of holds have a budget of their own, so that a principal's other requests can't cost
// it a lease. A holder renews three times per lease, so the budget is enough for 10,000
// processes of one principal with the default lease of 30 s.
const (
	renewPath = "/v1/holds/renew"
	// RenewalsPerSecond is that budget's rate, unless the general one is higher. The burst is
	// twice the rate.
	RenewalsPerSecond = 1000
)

// Limited bounds how often each principal (user, project and scope) may ask. Make
// one with NewLimited. Safe for concurrent use.
type Limited struct {
	next               Authenticator
	requests, renewals budget
	now                func() time.Time
}

// NewLimited lets each principal of next ask perSecond times in the long run, and
// burst times at once. PerSecond must be above 0. Renewals of holds don't count: see
// RenewalsPerSecond.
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

// Authenticate implements Authenticator: who asks too often is told 429.
func (l *Limited) Authenticate(r *http.Request) (Identity, error) {
	id, err := l.next.Authenticate(r)
	if err != nil {
		return id, err
	}
	from := &l.requests
	if r.Method == http.MethodPost && r.URL.Path == renewPath {
		from = &l.renewals
	}
	if err := from.take(id, l.now()); err != nil {
		return Identity{}, err
	}
	return id, nil
}

// budget is a token bucket for each principal.
type budget struct {
	limit      rate.Limit
	burst      int
	principals *lru.Cache[string, *rate.Limiter]
}

func newBudget(perSecond float64, burst int) (budget, error) {
	principals, err := lru.New[string, *rate.Limiter](principalsMax)
	return budget{rate.Limit(perSecond), burst, principals}, err
}

// take counts one request. The error is an *Error with status 429.
func (b *budget) take(id Identity, now time.Time) error {
	scope := ""
	if id.System {
		scope = "system"
	}
	key := strings.Join([]string{id.User, id.Project, id.Domain, scope}, "\x00")
	limiter, ok := b.principals.Get(key)
	if !ok {
		limiter = rate.NewLimiter(b.limit, b.burst)
		if old, there, _ := b.principals.PeekOrAdd(key, limiter); there {
			limiter = old
		}
	}
	if limiter.AllowN(now, 1) {
		return nil
	}
	missing := math.Max(0, 1-limiter.TokensAt(now))
	return &Error{
		Status: http.StatusTooManyRequests, Message: "too many requests came from you",
		RetryAfter: max(time.Duration(missing/float64(b.limit)*float64(time.Second)), time.Millisecond),
	}
}
