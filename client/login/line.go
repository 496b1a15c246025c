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

	"github.com/treenode/treenode/internal/mailtext"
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
	ErrNoLine = errors.New("this is not a login line; paste the line starting with " + linePrefix + lineVersion + " that \"treenode user add\" printed")
	// ErrTruncated means that the text has only the start of a line.
	ErrTruncated = errors.New("the login line is incomplete: if a mail program wrapped it, paste all of its lines")
	// ErrCorrupt means that the line's checksum is wrong.
	ErrCorrupt = errors.New("the login line is incomplete or was altered: its checksum is wrong; copy it again")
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
		return "", fmt.Errorf("the login line would be too long (%d bytes; the limit is %d): use a CA file that contains only the cluster's CA", len(line), MaxBytes)
	}
	return line, nil
}

// maxStarts limits how many occurrences of linePrefix Parse tries.
const maxStarts = 100

var errVersion = errors.New("the login line has a format that this version of treenode does not know: upgrade treenode")

// Parse decodes the first intact login line in text. It ignores the text around the line, and what mail
// programs, chats and editors do to it: line breaks, indentation, quote marks, quoted-printable, HTML and
// UTF-16. Its errors never contain the token.
func Parse(text string) (Login, error) {
	if len(text) > MaxBytes {
		return Login{}, fmt.Errorf("this is not a login line: it has more than %d bytes", MaxBytes)
	}
	failure := ErrNoLine
	for _, reading := range mailtext.Readings(text, "._-") {
		for range maxStarts {
			var found bool
			if _, reading, found = strings.Cut(reading, linePrefix); !found {
				break
			}
			l, err := parseRest(reading)
			switch {
			case err == nil:
				return l, nil
			case errors.Is(err, ErrNoLine):
			case errors.Is(failure, ErrNoLine), errors.Is(failure, errVersion):
				failure = err
			}
		}
	}
	return Login{}, failure
}

// parseRest decodes what follows linePrefix.
func parseRest(rest string) (Login, error) {
	parts := strings.SplitN(rest, ".", 3)
	if strings.Trim(parts[0], "0123456789") != "" { // the name of a file, for example
		return Login{}, ErrNoLine
	}
	if len(parts) < 3 || len(parts[2]) < checksumLength {
		return Login{}, ErrTruncated
	}
	if parts[0] != lineVersion {
		return Login{}, errVersion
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

func checksum(encoded string) string {
	sum := sha256.Sum256([]byte(encoded))
	return hex.EncodeToString(sum[:checksumLength/2])
}
