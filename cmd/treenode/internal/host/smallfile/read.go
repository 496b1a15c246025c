package smallfile

import (
	"fmt"
	"io"
	"os"
)

// Read reads a file, and fails if it is larger than maxBytes.
func Read(path string, maxBytes int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // opened read-only
	text, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if err == nil && int64(len(text)) > maxBytes {
		err = fmt.Errorf("%s is too large: the limit is %d bytes", path, maxBytes)
	}
	return text, err
}
