package setup

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/treenode/treenode/cluster/atrest"
)

// keyFile returns where join puts the encryption keys of an invitation. The file is the operator's from
// then on: neither join nor leave changes it, because data is lost with its key.
func (l Layout) keyFile() string { return filepath.Join(l.NodeConfig, "encryption.keys") }

// keys returns the node's encryption keys, or nil.
func (s *NodeSecrets) keys() (*atrest.Keys, error) {
	if s.EncryptionKeys == "" {
		return nil, nil //nolint:nilnil // no keys
	}
	return atrest.Parse([]byte(s.EncryptionKeys))
}

// withKeyOption returns the node's options with the key file, if the invitation has keys. It returns an
// error if the machine has other keys.
func (in *Installation) withKeyOption(options []byte) ([]byte, error) {
	keys := []byte(in.Invitation.Node.EncryptionKeys)
	if len(keys) == 0 {
		return options, nil
	}
	options = withInitialOption(options, setting{"encryption_key_file", strconv.Quote(in.keyFile())})
	if !bytes.Contains(options, []byte(in.keyFile())) {
		return nil, fmt.Errorf("the invitation has encryption keys, but %s names a key file of its own. Remove the line encryption_key_file, or invite without --encryption-key-file", in.nodeOptions())
	}
	installed, err := readIfExists(in.keyFile())
	if err != nil {
		return nil, err
	}
	if installed != nil && !bytes.Equal(installed, keys) {
		return nil, fmt.Errorf("%s has other encryption keys than the invitation, and is never overwritten. Move it away if no data needs it, or invite without --encryption-key-file", in.keyFile())
	}
	return options, nil
}

// writeKeys creates the key file, unless the invitation has no keys or the file exists.
func (in *Installation) writeKeys(changes *undoLog, group int) error {
	if in.Invitation.Node == nil || in.Invitation.Node.EncryptionKeys == "" || exists(in.keyFile()) {
		return nil
	}
	f := file{in.keyFile(), []byte(in.Invitation.Node.EncryptionKeys), 0o600, group}
	if group != noGroup {
		f.mode = 0o440 // the only mode with which a node accepts a key file of root
	}
	_, err := changes.write(f)
	return err
}
