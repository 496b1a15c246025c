package auth

import (
	"context"
	"net/http"
)

type recheckKey struct{}

// WithRecheck marks a request that was authenticated before and is still being served, such as a watch.
// Authenticating it again is neither a new request nor a guess, so rate limits neither count nor refuse
// it. Otherwise, whoever exhausts a limit could keep a revoked token's response alive.
func WithRecheck(ctx context.Context) context.Context {
	return context.WithValue(ctx, recheckKey{}, true)
}

// IsRecheck reports whether the request's context comes from WithRecheck.
func IsRecheck(r *http.Request) bool { return r.Context().Value(recheckKey{}) != nil }
