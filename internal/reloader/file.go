package reloader

import (
	"fmt"
	"os"
	"syscall"

	"github.com/treenode/treenode/internal/limitread"
)

// ReadFile reads a file of at most maxBytes. A named pipe without a writer reads as empty, because
// waiting for a writer would end all reloads, even after the pipe has been replaced.
func ReadFile(path string, maxBytes int) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	return limitread.All(f, maxBytes, fmt.Errorf("%s: the file is larger than %d bytes", path, maxBytes))
}
