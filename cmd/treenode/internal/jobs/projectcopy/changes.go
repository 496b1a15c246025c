package projectcopy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file finds what jobs have written in a copy.

// newEntries returns the sorted names of what jobs have created or changed, without the contents of new directories.
func (w *Workspace) newEntries(ctx context.Context) ([]string, error) {
	names, err := w.uncopied(w.path)
	names = slices.DeleteFunc(names, w.isLinked)
	for name := range w.files {
		if ctx.Err() != nil {
			return names, ctx.Err()
		}
		if w.isChanged(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// isChanged reports whether a copied file or link has other content now.
func (w *Workspace) isChanged(name string) bool {
	switch info, err := os.Lstat(w.inCopy(name)); {
	case err != nil:
		return false
	case len(w.sums) == 0: // an earlier release has made the files read-only
		return info.Mode().IsRegular() && info.Mode()&0o200 != 0
	case info.ModTime().Equal(w.unpacked) && changeTime(w.inCopy(name)).Before(w.completed): // "cp -p" keeps the first time
		return false
	default:
		return info.IsDir() || info.Size() > maxFileBytes || checksum(w.inCopy(name)) != w.sums[name]
	}
}

func changeTime(path string) time.Time {
	var stat unix.Stat_t
	_ = unix.Lstat(path, &stat) // the callers have just found the file
	return time.Unix(stat.Ctim.Unix())
}

// modified returns the modification time of an entry, or zero if the entry has gone. A time in the future, as tar may set,
// counts as the time at which it was set.
func modified(path string) time.Time {
	info, err := os.Lstat(path)
	if err != nil {
		return time.Time{}
	}
	return slices.MinFunc([]time.Time{info.ModTime(), changeTime(path)}, time.Time.Compare)
}

// checksum returns the hash of a file's content or of a link's target, or "" if it cannot be read.
func checksum(path string) string {
	hash := sha256.New()
	if target, err := os.Readlink(path); err == nil {
		hash.Write([]byte(target))
		return "link-" + hex.EncodeToString(hash.Sum(nil))
	}
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer file.Close() //nolint:errcheck // it was only read
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	if _, err := io.Copy(hash, file); err != nil {
		return ""
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// sameContent reports whether two paths lead to one file, or are equal files or links.
func sameContent(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA == nil && errB == nil && os.SameFile(infoA, infoB) {
		return true
	}
	sum := checksum(a)
	return sum != "" && sum == checksum(b)
}

// agree reports whether two entries are both directories, or are equal. It compares large files by size and time.
func agree(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA == nil && errB == nil && !infoA.IsDir() && max(infoA.Size(), infoB.Size()) > maxFileBytes {
		return infoA.Size() == infoB.Size() && infoA.ModTime().Equal(infoB.ModTime())
	}
	return (isDir(a) && isDir(b)) || sameContent(a, b)
}

// labels returns the names for a message. A directory gets a slash.
func (w *Workspace) labels(names []string) (labels []string) {
	for _, name := range names {
		if len(labels) < maxListed && isDir(w.inCopy(name)) {
			name += "/"
		}
		labels = append(labels, name)
	}
	return labels
}

func isDir(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}
