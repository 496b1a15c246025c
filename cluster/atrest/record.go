package atrest

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
)

// ErrForged reports sealed data that fails authentication although its key is
// available: it was modified, moved or truncated.
var ErrForged = errors.New("decryption failed: the data was altered")

const (
	tagLen = 16
	// PrefixLen is the length of a sealed record's prefix: the key's ID and a 24-byte
	// nonce.
	PrefixLen = IDLen + 24
	// Overhead is how much longer a sealed record is than its plaintext.
	Overhead = PrefixLen + tagLen
)

// recordKey is an XAES-256-GCM key.
type recordKey struct {
	block cipher.Block
	k1    [aes.BlockSize]byte // the CMAC subkey for complete blocks
}

func newRecordKey(key []byte) (*recordKey, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	r := &recordKey{block: block}
	block.Encrypt(r.k1[:], r.k1[:])
	var carry byte
	for i := len(r.k1) - 1; i >= 0; i-- {
		r.k1[i], carry = r.k1[i]<<1|carry, r.k1[i]>>7
	}
	r.k1[len(r.k1)-1] ^= carry * 0x87
	return r, nil
}

// cipherFor returns the cipher for one message. It derives the key from the first
// half of the nonce, with two blocks of CMAC in counter mode (NIST SP 800-108).
func (r *recordKey) cipherFor(nonce []byte) (cipher.AEAD, error) {
	var key [KeyLen]byte
	for i := range 2 {
		m := key[i*aes.BlockSize : (i+1)*aes.BlockSize]
		m[1], m[2] = byte(i+1), 'X'
		copy(m[4:], nonce[:12])
		for j := range m {
			m[j] ^= r.k1[j]
		}
		r.block.Encrypt(m, m)
	}
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// Seal encrypts b[at+PrefixLen:] in place, bound to context, and returns the extended
// slice. It writes the key's ID and a nonce to b[at:at+PrefixLen], which the caller must
// reserve, and appends a tag. It does not reallocate if b has capacity for the tag.
func (k *Key) Seal(b []byte, at int, context []byte) ([]byte, error) {
	copy(b[at:], k.ref.ID[:])
	nonce := b[at+IDLen : at+PrefixLen]
	_, _ = rand.Read(nonce) // crashes instead of returning an error
	aead, err := k.recordCipher(nonce)
	if err != nil {
		return nil, err
	}
	return aead.Seal(b[:at+PrefixLen], nonce[12:], b[at+PrefixLen:], context), nil
}

// SealedBy returns the ID of the key that sealed a record, or false if the record
// is too short.
func SealedBy(record []byte) (ID, bool) {
	if len(record) < Overhead {
		return ID{}, false
	}
	return ID(record[:IDLen]), true
}

// Open decrypts a record into a new slice. It returns ErrForged if the record is
// not authentic or was sealed with another key.
func (k *Key) Open(record, context []byte) ([]byte, error) {
	if id, ok := SealedBy(record); !ok || id != k.ref.ID {
		return nil, ErrForged
	}
	nonce, sealed := record[IDLen:PrefixLen], record[PrefixLen:]
	aead, err := k.recordCipher(nonce)
	if err != nil {
		return nil, err
	}
	b, err := aead.Open(nil, nonce[12:], sealed, context)
	if err != nil {
		return nil, ErrForged
	}
	return b, nil
}
