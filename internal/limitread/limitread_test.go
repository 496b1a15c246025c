package limitread

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestAll(t *testing.T) {
	tooLarge := errors.New("too large")
	if got, err := All(strings.NewReader("abc"), 3, tooLarge); string(got) != "abc" || err != nil {
		t.Errorf("at the limit: got %q, %v; want the content", got, err)
	}
	long := strings.NewReader("abcdef")
	if got, err := All(long, 3, tooLarge); got != nil || !errors.Is(err, tooLarge) || long.Len() != 2 {
		t.Errorf("over the limit: got %q, %v, with %d bytes unread; want %v, with 2", got, err, long.Len(), tooLarge)
	}
	broken := io.MultiReader(strings.NewReader("a"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if got, err := All(broken, 3, tooLarge); got != nil || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a failed read: got %q, %v; want only %v", got, err, io.ErrUnexpectedEOF)
	}
}

func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("abc"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := File(path, 3); string(got) != "abc" || err != nil {
		t.Errorf("at the limit: got %q, %v; want the content", got, err)
	}
	want := path + " is too large: the limit is 2 bytes"
	if _, err := File(path, 2); err == nil || err.Error() != want {
		t.Errorf("over the limit: got %v, want %q", err, want)
	}
}
