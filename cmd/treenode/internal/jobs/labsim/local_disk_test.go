package labsim

import (
	"bytes"
	"encoding/base64"
	"io"
	"path/filepath"
	"strings"
)

// This file gives each machine a disk of its own. A disk is a directory. The simulated ssh translates the paths in its
// messages, so that a path of the submitting machine means another file on each machine.

// localDir returns the machine's disk, with a final slash. Messages have most paths in Base64, which keeps a prefix
// recognizable if its length is a multiple of three.
func (m *machine) localDir() string {
	dir := filepath.Join(m.lab.dir, "disk-"+m.name)
	return dir + strings.Repeat("_", 2-len(dir)%3) + "/"
}

// pathTranslator is one direction of a connection between two machines. Each write is one message.
type pathTranslator struct {
	io.WriteCloser
	from, to *machine
}

func (t pathTranslator) Write(message []byte) (int, error) {
	if t.from == nil || t.to == nil { // the connection is refused
		return t.WriteCloser.Write(message)
	}
	from, to := []byte(t.from.localDir()), []byte(t.to.localDir())
	message = bytes.ReplaceAll(message, from, to)
	return t.WriteCloser.Write(bytes.ReplaceAll(message, base64.StdEncoding.AppendEncode(nil, from), base64.StdEncoding.AppendEncode(nil, to)))
}
