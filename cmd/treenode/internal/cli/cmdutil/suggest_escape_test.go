package cmdutil

import "testing"

func TestSuggestionsEscapeControls(t *testing.T) {
	for want, names := range map[string][]string{
		`did you mean a\x1b[7m?`:           {"a\x1b[7m"},
		`did you mean a, b\u202e or grüß?`: {"a", "b\u202e", "grüß"},
	} {
		if got := DidYouMean(names); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
