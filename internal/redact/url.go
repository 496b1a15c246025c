package redact

import (
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

const hidden = "xxxxx"

var (
	scheme = lazyregexp.New(`^[a-zA-Z][a-zA-Z0-9+.-]*://`)
	// credentials matches up to the last @ of a URL's authority. If a colon is not followed by a port, it matches up to the
	// last @ of the word, because the password may have an unescaped slash.
	credentials = lazyregexp.New(`(?i)\b(https?|socks5h?)://([^\s/:@\[]*:\d*[^\s\d/"',]\S*|[^\s/?#]*)@`)
)

// URL returns text with its user, password, query and fragment replaced. The scheme is optional.
func URL(text string) string {
	prefix := scheme.Compiled().FindString(text)
	rest := text[len(prefix):]
	at, query := strings.LastIndex(rest, "@"), strings.IndexAny(rest, "?#")
	if query >= 0 && query < at {
		return prefix + hidden // either side of the @ may be the secret
	}
	if query >= 0 {
		rest = rest[:query+1] + hidden
	}
	if at >= 0 {
		rest = hidden + rest[at:]
	}
	return prefix + rest
}

// Credentials replaces the user and password of each HTTP or proxy URL in a message.
func Credentials(message string) string {
	return credentials.ReplaceAllString(message, "${1}://"+hidden+"@")
}
