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

// appendEntry appends e to a tokens file without changing the existing bytes. It then calls deliver
// with the loaded file. If the result does not load or deliver fails, it restores the file and returns the
// reason, so that no entry remains whose token nobody has.
func appendEntry(path string, e statictoken.Entry, deliver func(*statictoken.Authenticator) error) error {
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
	return appendTo(path, int64(len(before)), addition, deliver)
}

func indentLines(text, indent []byte) []byte {
	var all []byte
	for line := range bytes.Lines(text) {
		all = append(append(all, indent...), line...)
	}
	return all
}

// appendTo writes addition at offset size. It truncates the file back to size if the write fails,
// the file then does not load, or deliver fails.
func appendTo(path string, size int64, addition []byte, deliver func(*statictoken.Authenticator) error) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(addition, size)
	if err == nil {
		err = f.Sync()
	}
	var loaded *statictoken.Authenticator
	if err == nil {
		loaded, err = statictoken.Open(path, nil, nil)
	}
	if err == nil {
		err = deliver(loaded)
	}
	if err != nil {
		err = errors.Join(err, f.Truncate(size))
	}
	return errors.Join(err, f.Close())
}
