package render

import (
	"io"
	"os"
)

// MakePrivate gives the file behind out mode 0600, before a secret is written to it: a shell creates the
// target of a redirection readable for all. It leaves pipes and devices alone, and warns on stderr if it
// fails.
func MakePrivate(out, stderr io.Writer) {
	f, ok := unwrapPage(out).(*os.File)
	if !ok {
		return
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Mode().Perm() == 0o600 {
		return
	}
	if err := f.Chmod(0o600); err != nil {
		Linef(stderr, "warning: the output file contains a secret, and could not be made private: %v", err)
	}
}
