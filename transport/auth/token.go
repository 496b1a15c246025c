package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"strings"
)

// ServiceTokenHeader carries the token of a service that forwards a user's request.
const ServiceTokenHeader = "X-Service-Token"

// maxTokenBytes is far above the size of real tokens. Longer ones are rejected without being checked.
const maxTokenBytes = 8 << 10

// Token returns the request's token from X-Auth-Token or, for clients that cannot set that header, its
// bearer token. It returns "" if there is neither.
func Token(r *http.Request) string {
	if token := strings.TrimSpace(r.Header.Get(TokenHeader)); token != "" {
		return token
	}
	scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	if !ok || !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// Plausible reports whether token is well-formed: non-empty, printable ASCII without spaces, and not
// too long. Other strings need not be looked up.
func Plausible(token string) bool {
	if token == "" || len(token) > maxTokenBytes {
		return false
	}
	for i := range len(token) {
		if token[i] <= ' ' || token[i] > '~' {
			return false
		}
	}
	return true
}

// Digest is a keyed hash of a token, kept in memory instead of the token.
type Digest [sha256.Size]byte

// Digester computes digests with a random key, so they are useless outside this process. It is safe for
// concurrent use.
type Digester struct{ key [sha256.Size]byte }

// NewDigester returns a Digester with a new random key.
func NewDigester() *Digester {
	d := &Digester{}
	_, _ = rand.Read(d.key[:]) // never fails: the runtime crashes first
	return d
}

// Of returns the digest of a token.
func (d *Digester) Of(token string) Digest {
	h := hmac.New(sha256.New, d.key[:])
	_, _ = h.Write([]byte(token)) // writing to a hash never fails
	return Digest(h.Sum(nil))
}
