package atrest

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

const (
	// KeyLen is the length of a key in bytes.
	KeyLen = 32
	// NameLenMax is the maximum length of a key's name.
	NameLenMax = 64
	// IDLen is the length of an ID.
	IDLen = 8
)

// ID is a key's fingerprint. It reveals nothing about the key. The zero ID means no
// key, and so unencrypted data.
type ID [IDLen]byte

// String returns the ID in hexadecimal.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// Ref identifies a key by its name and fingerprint. The zero Ref means no key.
type Ref struct {
	Name string
	ID   ID
}

// IsPlain reports whether r means no key.
func (r Ref) IsPlain() bool { return r.ID == ID{} }

// String returns the name, followed by the fingerprint in parentheses.
func (r Ref) String() string {
	if r.IsPlain() {
		return "no key"
	}
	return fmt.Sprintf("%q (%v)", r.Name, r.ID)
}

// Key is one named key. It is immutable and safe for concurrent use.
type Key struct {
	ref Ref
	// Secrets are held only in closures, so that no format verb can print them.
	derive       func(salt []byte, purpose string, length int) ([]byte, error)
	recordCipher func(nonce []byte) (cipher.AEAD, error)
}

// newKey creates a key from a secret of KeyLen random bytes.
func newKey(name string, secret []byte) (*Key, error) {
	if len(secret) != KeyLen {
		return nil, fmt.Errorf("a key must have %d bytes, not %d", KeyLen, len(secret))
	}
	k := &Key{ref: Ref{Name: name}}
	k.derive = func(salt []byte, purpose string, length int) ([]byte, error) {
		return hkdf.Key(sha256.New, secret, salt, "treenode at rest, version 1: "+purpose, length)
	}
	id, err := k.derive(nil, "fingerprint", IDLen)
	if err != nil {
		return nil, err
	}
	k.ref.ID = ID(id)
	record, err := k.derive(nil, "records", KeyLen)
	if err != nil {
		return nil, err
	}
	xaes, err := newRecordKey(record)
	if err != nil {
		return nil, err
	}
	k.recordCipher = xaes.cipherFor
	return k, nil
}

// Ref returns the key's name and fingerprint.
func (k *Key) Ref() Ref { return k.ref }

// String returns the key's name and fingerprint.
func (k *Key) String() string { return k.ref.String() }

// MissingKeyError reports data that is sealed with a key that is not available. The
// data itself is intact.
type MissingKeyError struct {
	// Path is the location of the data, or empty if unknown.
	Path string
	Keys []Ref
	// NoKeys means that no keys were given at all.
	NoKeys bool
}

// Error implements error.
func (e *MissingKeyError) Error() string {
	names := make([]string, len(e.Keys))
	for i, k := range e.Keys {
		names[i] = k.String()
	}
	subject := "it"
	if e.Path != "" {
		subject = e.Path
	}
	s := fmt.Sprintf("%s is encrypted with key %s, which is not among the configured keys", subject, strings.Join(names, " and "))
	if e.NoKeys {
		s = fmt.Sprintf("%s is encrypted with key %s, but no keys are configured", subject, strings.Join(names, " and "))
	}
	return s + "; the data is intact, and needs only that key"
}
