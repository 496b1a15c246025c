package sealedarchive

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/fsm"
)

// encryptionContext is part of the format of encrypted archives. It does not depend on the file's name, so
// that an archive can be renamed.
const encryptionContext = "archive"

// Write writes an archive, which is encrypted unless key is nil.
func Write(to io.Writer, key *atrest.Key, h archive.Header, v *fsm.View) error {
	if key == nil {
		return archive.Write(to, h, v)
	}
	encrypted, err := atrest.NewWriter(to, key, encryptionContext)
	if err != nil {
		return err
	}
	if err := archive.Write(encrypted, h, v); err != nil {
		return err
	}
	return encrypted.Close()
}

// Read is like archive.Read, but also accepts an archive that is encrypted with one of keys, which may be
// nil. If that key is absent, the error is an *atrest.MissingKeyError.
func Read(from io.Reader, keys *atrest.Keys) (archive.Content, *fsm.View, error) {
	plain, err := atrest.Open(from, keys, encryptionContext)
	switch {
	case errors.As(err, new(*atrest.MissingKeyError)), errors.As(err, new(*fs.PathError)):
		return archive.Content{}, nil, err
	case err != nil:
		return archive.Content{}, nil, fmt.Errorf("%w: %w", archive.ErrCorrupt, err)
	}
	content, view, err := archive.Read(plain)
	if errors.Is(err, atrest.ErrForged) {
		err = fmt.Errorf("%w: %w", archive.ErrCorrupt, err)
	}
	return content, view, err
}

// Verify checks an archive's checksums in constant memory.
func Verify(from io.Reader, keys *atrest.Keys) error {
	plain, err := atrest.Open(from, keys, encryptionContext)
	if err != nil {
		return err
	}
	_, err = archive.Verify(plain)
	return err
}
