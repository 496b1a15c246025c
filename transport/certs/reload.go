package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/internal/reloader"
	"github.com/treenode/treenode/internal/setting"
)

const (
	// PollInterval is a suitable interval for Watch. A change takes effect at the second poll that sees it.
	PollInterval = 2 * time.Second
	// expiryWarning is how long before its expiry a certificate causes a warning,
	// and warnInterval is how often the warning is repeated.
	expiryWarning = 14 * 24 * time.Hour
	warnInterval  = 24 * time.Hour
)

// file is one file of a set, with the flag that names it.
type file struct{ flag, path string }

// contents holds the content of each file in a set, or nil for one without a path.
type contents [][]byte

// certHolder is the parsed form of a set of files.
type certHolder interface {
	// certificate returns the node's certificate, and when it or a CA above it expires.
	certificate() (leaf *x509.Certificate, expiry time.Time)
}

// fileSet holds the most recent valid parse of a set of files.
type fileSet[T certHolder] struct {
	reloader.Reloader
	files []file
	// parse also gets the current value, which is nil at first.
	parse func(c contents, current *T) (T, error)
	log   hclog.Logger
	// onChange is called after each reload, but not the initial load. May be nil.
	onChange func()

	current     atomic.Pointer[T]
	nextWarning time.Time
}

// openFileSet loads the files for the first time.
func openFileSet[T certHolder](name string, files []file, log hclog.Logger, parse func(contents, *T) (T, error)) (*fileSet[T], error) {
	w := &fileSet[T]{files: files, parse: parse, log: log}
	if w.log == nil {
		w.log = hclog.NewNullLogger()
	}
	w.Reloader = reloader.Reloader{Name: name, Read: w.read, Report: w.report, Interdependent: true}
	if err := w.Load(); err != nil {
		return nil, err
	}
	w.warnAboutKeyMode()
	w.warnAboutValidity(time.Now())
	return w, nil
}

func (w *fileSet[T]) value() T { return *w.current.Load() }

// read reads all files. An error names the flag of the one at fault.
func (w *fileSet[T]) read() (reloader.Version, error) {
	c := make(contents, len(w.files))
	for i, f := range w.files {
		if f.path == "" {
			continue
		}
		b, err := reloader.ReadFile(f.path, maxFileBytes)
		if err != nil {
			return reloader.Version{}, setting.Errorf(f.flag, "%w", err)
		}
		c[i] = b
	}
	apply := func() error {
		value, err := w.parse(c, w.current.Load())
		if err == nil {
			w.current.Store(&value)
		}
		return err
	}
	return reloader.Version{Content: fmt.Appendf(nil, "%x", c), Apply: apply}, nil
}

// report logs the results of a poll, and calls onChange after a reload.
func (w *fileSet[T]) report(reloaded bool, err error) {
	if errors.Is(err, reloader.ErrDeleted) {
		w.log.Error("no client certificate is accepted any more", "error", err)
	} else if err != nil {
		w.log.Error("cannot load the changed certificate files; keeping the previous certificates", "error", err)
	}
	if reloaded {
		w.warnAboutKeyMode()
		leaf, expiry := w.value().certificate()
		w.log.Info("reloaded the certificate files", "file", w.files[0].path, "certificate", leaf.Subject.String(), "ends", expiry)
		w.nextWarning = time.Time{}
		if w.onChange != nil {
			w.onChange()
		}
	}
	w.warnAboutValidity(time.Now())
}

// warnAboutValidity logs if the certificate is not yet valid, or if it or a CA above it
// is expired or about to expire.
func (w *fileSet[T]) warnAboutValidity(now time.Time) {
	if now.Before(w.nextWarning) {
		return
	}
	leaf, expiry := w.value().certificate()
	subject := "the certificate"
	if expiry.Before(leaf.NotAfter) {
		subject = "a CA in the certificate's chain"
	}
	switch path := w.files[0].path; {
	case now.After(expiry):
		w.log.Error(subject+" has expired", "file", path, "ended", expiry)
	case now.Before(leaf.NotBefore):
		w.log.Error("the certificate is not valid yet", "file", path, "begins", leaf.NotBefore)
	case expiry.Sub(now) < expiryWarning:
		w.log.Warn(subject+" expires soon", "file", path, "ends", expiry)
	default:
		return
	}
	w.nextWarning = now.Add(warnInterval)
}

// warnAboutKeyMode logs if a private key is accessible to all users.
func (w *fileSet[T]) warnAboutKeyMode() {
	for _, f := range w.files {
		isKey := f.flag == flagTLSKey || f.flag == flagPeerKey
		if !isKey || f.path == "" {
			continue
		}
		if info, err := os.Stat(f.path); err == nil && info.Mode().Perm()&0o007 != 0 {
			w.log.Warn("the private key file is accessible to every user of this machine", "file", f.path, "mode", info.Mode().Perm().String())
		}
	}
}

// requireAllOrNone returns an error if only some of the files have a path.
func requireAllOrNone(files ...file) error {
	given := 0
	var missing []error
	for _, f := range files {
		if f.path != "" {
			given++
		} else {
			missing = append(missing, setting.Errorf(f.flag, "required if %s is set", otherGivenFlag(f.flag, files)))
		}
	}
	if given == 0 {
		return nil
	}
	return errors.Join(missing...)
}

func otherGivenFlag(flag string, files []file) string {
	for _, f := range files {
		if f.flag != flag && f.path != "" {
			return f.flag
		}
	}
	return ""
}
