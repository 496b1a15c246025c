package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
)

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
