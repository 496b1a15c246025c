package login

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// A line is "treenode-login-1.PAYLOAD.CHECKSUM". The payload is unpadded base64url of
// the endpoints, the user and the token, each followed by a newline, and then the CAs in
// DER. The checksum is the start of the encoded payload's SHA-256, in hex.
const (
	linePrefix     = "treenode-login-"
	lineVersion    = "1"
	checksumLength = 8
	// MaxBytes limits the size of a line and of the stored file.
	MaxBytes = 64 << 10
)

// Errors of [Parse].
var (
	// ErrNoLine means that the text contains no login line.
	ErrNoLine = errors.New("this is not a login line: one starts with " + linePrefix + lineVersion + ", and \"treenode user add\" prints it")
	// ErrTruncated means that the text has only the start of a line.
	ErrTruncated = errors.New("the login line is incomplete: if a mail program wrapped it, paste all of its lines")
	// ErrCorrupt means that the line's checksum is wrong.
	ErrCorrupt = errors.New("the login line was changed on its way, or a part is missing: its checksum is wrong; copy it again")
)

// Line encodes the login as one line of printable ASCII, without a newline.
func (l Login) Line() (string, error) {
	if err := l.check(); err != nil {
		return "", fmt.Errorf("login: %w", err)
	}
	cas, err := l.certificates()
	if err != nil {
		return "", err
	}
	payload := []byte(strings.Join(l.Endpoints, ",") + "\n" + l.User + "\n" + l.Token + "\n")
	for _, ca := range cas {
		payload = append(payload, ca.Raw...)
	}
	encoded := base64.RawURLEncoding.EncodeToString(payload)
	line := linePrefix + lineVersion + "." + encoded + "." + checksum(encoded)
	if len(line) > MaxBytes {
		return "", fmt.Errorf("login: the line would have %d bytes, and the limit is %d: use a file with only the cluster's CA", len(line), MaxBytes)
	}
	return line, nil
}

// Parse decodes the first login line in text. It ignores the text around the line, and
// the line breaks, indentation and quote marks that mail programs insert. Its errors
// never contain the token.
func Parse(text string) (Login, error) {
	if len(text) > MaxBytes {
		return Login{}, fmt.Errorf("this is not a login line: it has more than %d bytes", MaxBytes)
	}
	_, rest, found := strings.Cut(strings.Map(dropWrapping, text), linePrefix)
	if !found {
		return Login{}, ErrNoLine
	}
	parts := strings.SplitN(rest, ".", 3)
	if len(parts) < 3 || len(parts[2]) < checksumLength {
		return Login{}, ErrTruncated
	}
	if parts[0] != lineVersion {
		return Login{}, errors.New("the login line has a format that this version of treenode does not know: upgrade it")
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || checksum(parts[1]) != parts[2][:checksumLength] {
		return Login{}, ErrCorrupt
	}
	fields := bytes.SplitN(payload, []byte("\n"), 4)
	if len(fields) < 4 {
		return Login{}, errors.New("the login line has too few fields")
	}
	l := Login{Endpoints: strings.Split(string(fields[0]), ","), User: string(fields[1]), Token: string(fields[2])}
	cas, err := x509.ParseCertificates(fields[3])
	if err != nil {
		return Login{}, fmt.Errorf("login line: ca: %w", err)
	}
	for _, ca := range cas {
		l.CA += string(pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: ca.Raw}))
	}
	if err := l.check(); err != nil {
		return Login{}, fmt.Errorf("login line: %w", err)
	}
	return l, nil
}

// dropWrapping is a strings.Map function that drops white space, quote marks, the "=" of
// quoted-printable line breaks, and invisible characters such as soft hyphens.
func dropWrapping(r rune) rune {
	if unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || strings.ContainsRune(">|=", r) {
		return -1
	}
	return r
}

func checksum(encoded string) string {
	sum := sha256.Sum256([]byte(encoded))
	return hex.EncodeToString(sum[:checksumLength/2])
}
