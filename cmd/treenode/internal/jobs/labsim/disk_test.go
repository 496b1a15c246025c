package labsim

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

// This file simulates the disk of a waiter. The files are real, so that any code can read them. The simulation also tracks
// which contents would certainly survive a power cut.

// disk is the directory of one user's waiter on one machine.
type disk struct {
	dir string
	// durable has the contents of the files that are synced, by path.
	durable map[string][]byte
}

// files returns the present contents of all files, by path.
func (d *disk) files() map[string][]byte {
	files := map[string][]byte{}
	must(filepath.WalkDir(d.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[path], _ = os.ReadFile(path) //nolint:gosec // the directory is the test's own; the waiter may be renaming its file about a machine
		}
		return err
	}))
	return files
}

// syncDir makes the names in a directory durable. A file whose content was never synced is then durably empty.
func (d *disk) syncDir(dir string) {
	maps.DeleteFunc(d.durable, func(path string, _ []byte) bool { return filepath.Dir(path) == dir && !exists(path) })
	entries, err := os.ReadDir(dir)
	must(err)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); !e.IsDir() && d.durable[path] == nil {
			d.durable[path] = []byte{}
		}
	}
}

// losePower decides for each change that is not durable whether it is kept, is undone, or leaves an empty file.
func (d *disk) losePower(intN func(int) int) {
	present := d.files()
	all := maps.Clone(present)
	maps.Copy(all, d.durable)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		now, isPresent := present[path]
		before, isDurable := d.durable[path]
		switch fate := intN(4); {
		case fate == 0, isPresent == isDurable && bytes.Equal(now, before):
		case fate == 1 && isPresent:
			must(os.WriteFile(path, nil, 0o600))
		case isDurable:
			must(os.WriteFile(path, before, 0o600))
		default:
			_ = os.Remove(path) // the waiter may be renaming the file
		}
	}
	d.durable = d.files()
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// change calls apply to make one change to the disk. The waiter may die before or after the change.
func (w *waiterProcess) change(path string, content []byte, apply func() error) (err error) {
	err = errKilled
	w.unlessDead(func() {
		s := w.home.submissionAt(path)
		isNew := s != nil && content != nil && !exists(path)
		if s == nil && (bytes.Contains(content, []byte(secret)) || hasSecret(parseOrder(content))) {
			w.lab.fail(authorized, "the waiter keeps a secret in %s, which outlasts the job's wait", filepath.Base(path))
		}
		if isNew && w.home.onNewOrder != nil {
			w.home.onNewOrder()
		}
		if isNew {
			s.reach(s.waiter, beforeOrder)
		}
		if w.step(); w.dead {
			return
		}
		if s != nil && content != nil && s.failsWrite {
			s.failsWrite, w.home.wasFull = false, time.Now()
			w.lab.counts[countDiskFull]++
			w.lab.logf("the disk has no room for the order of %s", s.job)
			err = syscall.ENOSPC
			return
		}
		err = apply()
		if isNew {
			s.reach(s.waiter, beforeRecord)
		} else if s != nil && s.offered != "" {
			s.reach(s.waiter, beforeSend)
		}
		w.step()
	})
	return err
}

// Write implements waiter.Disk.
func (w *waiterProcess) Write(path string, content []byte) error {
	return w.change(path, content, func() error { return os.WriteFile(path, content, 0o600) })
}

// Replace implements waiter.Disk.
func (w *waiterProcess) Replace(path string, content []byte) error {
	return w.change(path, content, func() error {
		err := waiter.OSDisk{}.Replace(path, content)
		if err == nil {
			w.home.durable[path] = content
			w.home.syncDir(filepath.Dir(path))
		}
		return err
	})
}

// Remove implements waiter.Disk.
func (w *waiterProcess) Remove(path string) error {
	return w.change(path, nil, func() error {
		s := w.home.submissionAt(path)
		if s != nil {
			s.reach(s.waiter, beforeRemoval)
		}
		if w.dead {
			return errKilled
		}
		err := os.Remove(path)
		if err == nil && s != nil {
			s.orderRemoved()
		}
		return err
	})
}

// SyncDir implements waiter.Disk.
func (w *waiterProcess) SyncDir(dir string) error {
	return w.change(dir, nil, func() error {
		w.home.syncDir(dir)
		return nil
	})
}

// SyncAll implements waiter.Disk.
func (w *waiterProcess) SyncAll(dir string) error {
	return w.change(dir, nil, func() error {
		w.home.durable = w.home.files()
		return nil
	})
}

// parseOrder returns nil unless the text is an order.
func parseOrder(text []byte) (o *waiter.Order) {
	if json.Unmarshal(text, &o) != nil {
		return nil
	}
	return o
}

func hasSecret(o *waiter.Order) bool {
	return o != nil && bytes.Contains(bytes.Join(o.Job.Env, nil), []byte(secret))
}

func (s *submission) orderPath() string { return filepath.Join(s.home.dir, s.job.id+".json") }

// order returns the job's order as the next waiter would read it now, or nil.
func (s *submission) order() *waiter.Order {
	text, _ := os.ReadFile(s.orderPath())
	return parseOrder(text)
}

// durableOrder returns the job's order as it would be after the worst possible power cut, or nil if it would be unusable.
func (s *submission) durableOrder() *waiter.Order {
	d := &s.home.disk
	o := parseOrder(d.durable[s.orderPath()])
	if o == nil {
		return nil
	}
	for _, name := range []string{o.ScriptFile, o.AfterFile, o.Environment.File} {
		if name != "" && len(d.durable[filepath.Join(d.dir, "files", name)]) == 0 {
			return nil
		}
	}
	for path, ids := range d.durable {
		if filepath.Ext(path) == ".partial" && bytes.Contains(ids, []byte(s.job.id)) {
			return nil
		}
	}
	return o
}
