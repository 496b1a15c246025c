package memberlist

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

const (
	// Header is the name of the header in requests and responses.
	Header = "Treenode-Members"
	// NoVersion is the version that a client without a list sends.
	NoVersion = "0"
	// MaxURLs limits a list, so that it fits into the header buffers of proxies.
	MaxURLs = 32
)

// List is an encoded list. It is immutable.
type List struct {
	// Version and Encoded, the value of the response header, are empty if the list is.
	Version, Encoded string
	// Replaced is closed when the node has a newer list.
	Replaced chan struct{}
}

// New encodes the first MaxURLs of urls.
func New(urls []string) *List {
	l := &List{Replaced: make(chan struct{})}
	if len(urls) > 0 {
		joined := strings.Join(urls[:min(len(urls), MaxURLs)], " ")
		sum := sha256.Sum256([]byte(joined))
		l.Version = hex.EncodeToString(sum[:6])
		l.Encoded = l.Version + " " + joined
	}
	return l
}

// Parse decodes List.Encoded. It does not validate the URLs.
func Parse(encoded string) (version string, urls []string) {
	version, rest, _ := strings.Cut(encoded, " ")
	if _, err := hex.DecodeString(version); err != nil || version == "" || len(version) > 2*sha256.Size {
		return NoVersion, nil // the client could not send it back
	}
	urls = strings.Fields(rest)
	return version, urls[:min(len(urls), MaxURLs)]
}
