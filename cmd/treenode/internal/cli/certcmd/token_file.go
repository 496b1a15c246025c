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

// tokensFileMax bounds a file of tokens, as serve does.
const tokensFileMax = 8 << 20

// firstEntry is the begin of a list's first entry, with what it is indented by.
var firstEntry = lazyregexp.New(`(?m)^\x{feff}?( *)- `)

// appendEntry puts an entry at the end of a file of tokens. What is there already stays
// as it is, byte for byte. The file is read again afterwards: where it would not do, it
// is put back, and the error says why.
func appendEntry(path string, e statictoken.Entry) error {
	before, err := auth.ReadPrivate(path, tokensFileMax)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := statictoken.Check(path, before); err != nil {
		return err // it would stay wrong
	}
	var entry bytes.Buffer
	if err := WriteTokenEntry(&entry, e); err != nil {
		return err
	}
	more := entry.Bytes()
	if found := firstEntry.FindSubmatch(before); found != nil && len(found[1]) > 0 {
		more = shifted(more, found[1])
	}
	if len(before) > 0 && before[len(before)-1] != '\n' {
		more = append([]byte("\n"), more...)
	}
	if err := statictoken.Check(path, append(bytes.Clone(before), more...)); err != nil {
		return fmt.Errorf("the entry does not fit at the end of the file, which stays as it is: %w", err)
	}
	return appendTo(path, int64(len(before)), more)
}

func shifted(text, by []byte) []byte {
	var all []byte
	for line := range bytes.Lines(text) {
		all = append(append(all, by...), line...)
	}
	return all
}

// appendTo writes behind the bytes that a file has, and takes that back if it fails or
// if the file can't be read then.
func appendTo(path string, size int64, more []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(more, size)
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
