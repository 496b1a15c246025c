package usertoken

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"strings"
)

// Prefix starts every token. It distinguishes stored tokens from those of a token file.
const Prefix = "tnu_"

// New returns a random token.
func New() string { return Prefix + strings.ToLower(rand.Text()+rand.Text()) }

// FromSecret returns the token for 32 bytes that nobody can predict.
func FromSecret(secret [32]byte) string {
	return Prefix + strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(secret[:]))
}

// WellFormed reports whether token has the form of the results of New and FromSecret.
func WellFormed(token string) bool {
	const secretLength = 52
	secret, ok := strings.CutPrefix(token, Prefix)
	return ok && len(secret) == secretLength && strings.Trim(secret, "abcdefghijklmnopqrstuvwxyz234567") == ""
}

// Sum returns the hash under which a token is stored.
func Sum(token string) [sha256.Size]byte { return sha256.Sum256([]byte(token)) }

// Hash returns Sum in hexadecimal, as requests and files carry it.
func Hash(token string) string {
	sum := Sum(token)
	return hex.EncodeToString(sum[:])
}

// ParseHash is the inverse of Hash. The error does not quote the text, which may be a token by mistake.
func ParseHash(text string) ([sha256.Size]byte, error) {
	sum, err := hex.DecodeString(text)
	if err != nil || len(sum) != sha256.Size || [sha256.Size]byte(sum) == [sha256.Size]byte{} {
		return [sha256.Size]byte{}, errors.New("must be the token's SHA-256 in 64 hexadecimal digits")
	}
	return [sha256.Size]byte(sum), nil
}

// AgentName returns the name of the user whose credential covers only the given host.
func AgentName(host string) string { return "agent:" + host }
