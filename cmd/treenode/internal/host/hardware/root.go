package hardware

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/limitread"
)

// Root is the directory that represents the machine's "/": either "/" itself, or a
// capture of another machine's /proc and /sys. It is a plain path because sysfs
// relies on symbolic links.
type Root string

// maxFileBytes limits how much of a file is read. The largest file, cpuinfo, has
// about 1.5 KiB per CPU.
const maxFileBytes = 4 << 20

// FileError reports that a required file is missing or invalid. Path is the file's
// path within the Root.
type FileError struct {
	Path string
	Err  error
}

// Error implements error.
func (e *FileError) Error() string { return e.Path + ": " + e.Err.Error() }

// Unwrap returns the cause, which matches fs.ErrNotExist if the file is missing.
func (e *FileError) Unwrap() error { return e.Err }

// fileError wraps err, replacing the full path from package os with the path within
// the Root.
func fileError(path string, err error) *FileError {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	return &FileError{Path: path, Err: err}
}

// isNotExist reports whether err means that the file does not exist.
func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

func (r Root) fullPath(path string) string { return filepath.Join(string(r), path) }

// read returns the content of a regular file.
func (r Root) read(path string) ([]byte, *FileError) {
	info, err := os.Stat(r.fullPath(path))
	if err != nil {
		return nil, fileError(path, err)
	}
	if !info.Mode().IsRegular() { // opening a pipe would block forever
		return nil, fileError(path, errors.New("not a regular file"))
	}
	f, err := os.Open(r.fullPath(path))
	if err != nil {
		return nil, fileError(path, err)
	}
	data, err := limitread.All(f, maxFileBytes, fmt.Errorf("larger than %d bytes", maxFileBytes))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, fileError(path, err)
	}
	return data, nil
}

// text returns a file's content without surrounding white space. It also drops the NUL byte with which some
// kernels end files such as cpulist.
func (r Root) text(path string) (string, *FileError) {
	data, err := r.read(path)
	if err != nil {
		return "", err
	}
	return strings.Trim(string(data), " \t\r\n\x00"), nil
}

// number returns the decimal number in a file, which must be in [low, high].
func (r Root) number(path string, low, high int64) (int64, *FileError) {
	text, err := r.text(path)
	if err != nil {
		return 0, err
	}
	n, parseErr := strconv.ParseInt(text, 10, 64)
	if parseErr != nil || n < low || n > high {
		return 0, fileError(path, fmt.Errorf("%.40q is not a number from %d to %d", text, low, high))
	}
	return n, nil
}

// hex parses a file that holds a number such as "0x8086", of at most the given bit
// size.
func (r Root) hex(path string, bits int) (uint64, *FileError) {
	text, err := r.text(path)
	if err != nil {
		return 0, err
	}
	digits, prefixed := strings.CutPrefix(text, "0x")
	n, parseErr := strconv.ParseUint(digits, 16, bits)
	if parseErr != nil || !prefixed {
		return 0, fileError(path, fmt.Errorf("%.40q is not a hexadecimal number of %d bits", text, bits))
	}
	return n, nil
}

// list returns the names in a directory, sorted.
func (r Root) list(path string) ([]string, *FileError) {
	entries, err := os.ReadDir(r.fullPath(path))
	if err != nil {
		return nil, fileError(path, err)
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

// numberedEntries returns the names in a directory that are numbers, in ascending
// order. It returns none if the directory cannot be read.
func (r Root) numberedEntries(path string) []int {
	names, _ := r.list(path)
	var numbers []int
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers
}

func (r Root) readLink(path string) (string, error) { return os.Readlink(r.fullPath(path)) }

// exists reports whether path exists.
func (r Root) exists(path string) bool {
	_, err := os.Stat(r.fullPath(path))
	return err == nil
}

// resolve follows all symbolic links and returns the resulting path within the
// Root.
func (r Root) resolve(path string) (string, *FileError) {
	base, err := filepath.EvalSymlinks(r.fullPath("/"))
	if err != nil {
		return "", fileError("/", err)
	}
	full, err := filepath.EvalSymlinks(r.fullPath(path))
	if err != nil {
		return "", fileError(path, err)
	}
	rel, err := filepath.Rel(base, full)
	if err != nil || rel == ".." || strings.HasPrefix(rel, "../") {
		return "", fileError(path, errors.New("the symbolic link points outside the root directory"))
	}
	return "/" + rel, nil
}
