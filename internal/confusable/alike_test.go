package confusable

import (
	"testing"
	"unicode/utf8"
)

func TestAlike(t *testing.T) {
	known := []string{"ann", "vision", "gpu-1", "gpu-11", "deep learning", "тест"}
	for name, want := range map[string]string{
		"Ann": "ann", "vision ": "vision", "vi\u200bsion": "vision", "visi\u043en": "vision", "ｖision": "vision", "GPU-1": "gpu-1", "gpu_1": "gpu-1",
		"deep  learning": "deep learning", "ТЕСТ": "тест", "ann": "", "anna": "", "gpu-2": "", "gpu-1-1": "",
	} {
		if got, found := FindSimilar(name, known); got != want || found != (want != "") {
			t.Errorf("FindSimilar(%+q) = %q, %v; want %q", name, got, found, want)
		}
	}
	if n := utf8.RuneCountInString(foreignLetters); n != len(latinLetters) || n*bytesPerForeignLetter != len(foreignLetters) {
		t.Errorf("got %d foreign letters in %d bytes, want %d of %d bytes each", n, len(foreignLetters), len(latinLetters), bytesPerForeignLetter)
	}
}
