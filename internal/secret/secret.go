package secret

import (
	"io"
	"slices"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// Mask replaces a secret in a text.
const Mask = "[secret]"

// form describes one kind of secret.
type form struct {
	// marker is part of every match. Most texts lack it, and so need no regular expression.
	marker  string
	pattern *lazyregexp.Regexp
}

// tokens match only what treenode and Keystone generate, and so no name that a person has chosen.
var tokens = []form{
	{"tnu_", lazyregexp.New(`tnu_[a-z2-7]{40,}`)},                                   // a stored user's token
	{"tn_", lazyregexp.New(`tn_[a-z2-7]{12}_[a-z2-7]{26,}`)},                        // a token file's token
	{"tnj-", lazyregexp.New(`tnj-[0-9a-f]{16}-[0-9a-f]{20,}`)},                      // a join token
	{"treenode-login-", lazyregexp.New(`treenode-login-\d+\.[\w-]{20,}(?:\.\w+)?`)}, // a login line
	{"gAAAAA", lazyregexp.New(`gAAAAA[\w-]{80,}=*`)},                                // Keystone's Fernet token
}

// minTokenLength is the length of the shortest match of tokens.
const minTokenLength = 37

// others are the remaining secrets. The groups before and after match text that is not part of the secret.
var others = []form{
	// A token file's token that was made by hand.
	{"tn_", lazyregexp.New(`\btn_[A-Za-z0-9-]+_[A-Za-z0-9+=]{20,}[\w+=-]*`)},
	// An encryption key: 32 bytes in base64.
	{"=", lazyregexp.New(`(?P<before>^|[^A-Za-z0-9+/])[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=(?P<after>$|[^\w=])`)},
	// A private key, or an invitation.
	{"-----END ", lazyregexp.New(`(?s)-----BEGIN [A-Z ]*(?:PRIVATE KEY|TREENODE INVITATION)-----.*?-----END [A-Z ]+-----`)},
	// The address of a Slack or Discord webhook.
	{"hooks", lazyregexp.New(`(?P<before>hooks\.slack\.com/services/|/webhooks/\d+/)[\w/-]{20,}`)},
}

// HasToken reports whether text contains a generated token or a login line. It is exact enough to reject a request.
func HasToken(text string) bool {
	if len(text) < minTokenLength { // every request is checked, and most names and paths are short
		return false
	}
	return slices.ContainsFunc(tokens, func(f form) bool { return strings.Contains(text, f.marker) && f.pattern.MatchString(text) })
}

// Redact returns text with Mask in place of everything that looks like a secret.
func Redact(text string) string {
	for _, forms := range [...][]form{tokens, others} {
		for _, f := range forms {
			if strings.Contains(text, f.marker) {
				text = f.pattern.ReplaceAllString(text, "${before}"+Mask+"${after}")
			}
		}
	}
	return text
}

// RedactIfToken is like Redact, but keeps a text without a token: a valid name may look like a key.
func RedactIfToken(text string) string {
	if !HasToken(text) {
		return text
	}
	return Redact(text)
}

// RedactError returns an error that wraps err, which must not be nil, and whose message is redacted.
func RedactError(err error) error { return redactedError{err} }

type redactedError struct{ err error }

func (e redactedError) Error() string { return Redact(e.err.Error()) }

func (e redactedError) Unwrap() error { return e.err }

// Writer redacts what it writes to Out. Each Write must have whole lines, as those of a logger do.
type Writer struct{ Out io.Writer }

// Write implements io.Writer.
func (w Writer) Write(b []byte) (int, error) {
	if _, err := io.WriteString(w.Out, Redact(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}
