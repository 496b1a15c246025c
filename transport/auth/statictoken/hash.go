package statictoken

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/argon2"
)

// Argon2id parameters for new tokens: 19 MiB and two passes.
const (
	memoryKiB = 19 << 10
	passes    = 2
	lanes     = 1
	saltBytes = 16
	sumBytes  = 32
)

// Limits on the parameters of hashes read from a file.
const (
	maxMemoryKiB  = 64 << 10
	maxPasses     = 8
	maxLanes      = 4
	maxFieldBytes = 64
)

// argon2Hash is a token's hash with the parameters needed to recompute it.
type argon2Hash struct {
	memory, passes uint32
	lanes          uint8
	salt, sum      []byte
}

var encoding = base64.RawStdEncoding.Strict()

// hash hashes token with a new salt and returns the result in PHC string format.
func hash(token string) string {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // never fails: the runtime crashes first
	sum := argon2.IDKey([]byte(token), salt, passes, memoryKiB, lanes, sumBytes)
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version, memoryKiB, passes, lanes,
		encoding.EncodeToString(salt), encoding.EncodeToString(sum))
}

var errHash = errors.New("must be $argon2id$v=19$m=…,t=…,p=…$SALT$HASH with parameters within the limits")

func parseHash(text string) (argon2Hash, error) {
	var h argon2Hash
	parts := strings.Split(text, "$")
	if len(parts) != 6 || parts[0] != "" || parts[1] != "argon2id" || parts[2] != fmt.Sprintf("v=%d", argon2.Version) {
		return h, errHash
	}
	if _, err := fmt.Sscanf(parts[3], "m=%d,t=%d,p=%d", &h.memory, &h.passes, &h.lanes); err != nil ||
		parts[3] != fmt.Sprintf("m=%d,t=%d,p=%d", h.memory, h.passes, h.lanes) {
		return h, errHash
	}
	var err, sumErr error
	h.salt, err = encoding.DecodeString(parts[4])
	h.sum, sumErr = encoding.DecodeString(parts[5])
	if err != nil || sumErr != nil || len(h.salt) < 8 || len(h.salt) > maxFieldBytes || len(h.sum) < 16 || len(h.sum) > maxFieldBytes ||
		h.memory < 8*uint32(h.lanes) || h.memory > maxMemoryKiB || h.passes < 1 || h.passes > maxPasses || h.lanes < 1 || h.lanes > maxLanes {
		return h, errHash
	}
	return h, nil
}

// matches reports whether h is the hash of token. It is deliberately slow and memory-intensive.
func (h argon2Hash) matches(token string) bool {
	sum := argon2.IDKey([]byte(token), h.salt, h.passes, h.memory, h.lanes, uint32(len(h.sum))) //nolint:gosec // bounded by maxFieldBytes
	return subtle.ConstantTimeCompare(sum, h.sum) == 1
}
