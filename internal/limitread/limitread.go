package limitread

import (
	"fmt"
	"io"
	"os"
)

// All reads r to its end. If r has more than maxBytes, All stops reading and returns the error tooLarge.
func All(r io.Reader, maxBytes int, tooLarge error) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, int64(maxBytes)+1))
	switch {
	case err != nil:
		return nil, err
	case len(content) > maxBytes:
		return nil, tooLarge
	}
	return content, nil
}

// File reads a file of at most maxBytes.
func File(path string, maxBytes int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	return OpenedFile(f, maxBytes)
}

// OpenedFile is like File for a file that the caller has opened, and closes.
func OpenedFile(f *os.File, maxBytes int) ([]byte, error) {
	return All(f, maxBytes, fmt.Errorf("%s is too large: the limit is %d bytes", f.Name(), maxBytes))
}
