package certcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/auth/statictoken"
)

// maxTokensFileBytes is the size limit that serve applies to a tokens file.
const maxTokensFileBytes = 8 << 20

// firstEntry matches the start of the first list entry and captures its indentation.
var firstEntry = lazyregexp.New(`(?m)^\x{feff}?( *)- `)

// appendEntry appends e to a tokens file without changing the existing bytes. If the result does
// not load, it restores the file and returns the reason.
func appendEntry(path string, e statictoken.Entry) error {
	before, err := auth.ReadPrivate(path, maxTokensFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := statictoken.Check(path, before); err != nil {
		return err // appending would not fix the file
	}
	var entry bytes.Buffer
	if err := WriteTokenEntry(&entry, e); err != nil {
		return err
	}
	addition := entry.Bytes()
	if found := firstEntry.FindSubmatch(before); found != nil && len(found[1]) > 0 {
		addition = indentLines(addition, found[1])
	}
	if len(before) > 0 && before[len(before)-1] != '\n' {
		addition = append([]byte("\n"), addition...)
	}
	if err := statictoken.Check(path, append(bytes.Clone(before), addition...)); err != nil {
		return fmt.Errorf("cannot append the entry; the file is unchanged: %w", err)
	}
	return appendTo(path, int64(len(before)), addition)
}

func indentLines(text, indent []byte) []byte {
	var all []byte
	for line := range bytes.Lines(text) {
		all = append(append(all, indent...), line...)
	}
	return all
}

// appendTo writes addition at offset size. It truncates the file back to size if the write fails or
// the file then does not load.
func appendTo(path string, size int64, addition []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(addition, size)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		_, err = statictoken.Open(path, nil, nil)
	}
	if err != nil {
		err = errors.Join(err, f.Truncate(size))
	}
	return errors.Join(err, f.Close())
}
