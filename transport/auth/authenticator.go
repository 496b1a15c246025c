package auth

import (
	"net/http"
	"strconv"
	"time"
)

// Authenticator identifies the sender of a request. Implementations must be safe for concurrent use.
type Authenticator interface {
	// Authenticate verifies the request's credentials and returns the caller's identity. Every error
	// is, or wraps, an *Error. It may read the request's header, TLS state, method, path and remote
	// address, but never its body.
	Authenticate(r *http.Request) (Identity, error)
}

// Error is an authentication failure and the response to send for it. It never contains credentials.
type Error struct {
	// Status is 401 for missing or invalid credentials, 429 if the client is rate-limited, and 503 if
	// the credentials cannot be verified right now.
	Status int
	// Message is sent to the client.
	Message string
	// Challenge is the value of the WWW-Authenticate response header, if any.
	Challenge string
	// NeedsCertificate means that only a client certificate can identify the caller.
	NeedsCertificate bool
	// RetryAfter, if positive, is how long the client should wait before retrying.
	RetryAfter time.Duration
	// Err is the cause, for the log only.
	Err error
}

// Error implements error.
func (e *Error) Error() string {
	s := http.StatusText(e.Status) + ": " + e.Message
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Unauthenticated returns the 401 error for missing or invalid credentials.
func Unauthenticated(message, challenge string) *Error {
	return &Error{Status: http.StatusUnauthorized, Message: message, Challenge: challenge}
}

// Seconds formats d for the Retry-After header, rounded up to whole seconds.
func Seconds(d time.Duration) string {
	return strconv.FormatInt(int64((d+time.Second-1)/time.Second), 10)
}
