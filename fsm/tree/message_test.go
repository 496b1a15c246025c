package tree

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"unicode"

	"github.com/treenode/treenode/internal/testing/slowtest"
)

func TestRejectionEscapesCharactersAfterUnicode15(t *testing.T) {
	const name = "é-\U0001fae9-\u1c89-\xff"
	for format, want := range map[string]string{
		"%q":   `"é-\U0001fae9-\u1c89-\xff"`,
		"%.3q": `"é-\U0001fae9"`,
		"%s":   name,
	} {
		if got := invalid("name", format, name).Message; got != want {
			t.Errorf("%s: got %+q, want %+q", format, got, want)
		}
	}
}

// A new version of Go or of golang.org/x/text must not change how any character is quoted.
func TestMessagesQuoteAsReleased(t *testing.T) {
	slowtest.Skip(t)
	const want = "43460c814caca9055af7a71b085e6205c04368606859e4e2f15c24e6cee19a0c" // from fmt of Go 1.26
	hash := sha256.New()
	for r := range rune(unicode.MaxRune + 1) {
		fmt.Fprint(hash, formatMessage("%q", string(r)))
	}
	if got := fmt.Sprintf("%x", hash.Sum(nil)); got != want {
		t.Errorf("got the hash %s of all quoted characters, want %s", got, want)
	}
}
