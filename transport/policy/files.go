package policy

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

const (
	fileBytesMax = 1 << 20
	filesMax     = 256
	// besideFile is the directory that needs no naming.
	besideFile = "policy.d"
)

// Files are where rules come from that override those of a mode. A rule of a later
// file replaces that of an earlier one.
type Files struct {
	// File comes first; empty for none.
	File string
	// Dirs come after it, in this order: of each the files by their names, without
	// those that begin with a dot, and without its directories. None means the
	// directory policy.d beside File, if there is one.
	Dirs []string
}

// text is a file of rules.
type text struct {
	path    string
	content []byte
}

// Load makes the policy of a mode and of files. Look takes in what changes
// in them. The error names the file and the rule that can't be read.
func Load(mode Mode, files Files) (*Policy, error) { return load(defaults{mode: mode}, files) }

// LoadForKeystone is Load for a node whose users are those of a cloud: by default, WriteHolds
// is not granted to the role member, which every tenant has.
func LoadForKeystone(mode Mode, files Files) (*Policy, error) {
	return load(defaults{mode: mode, keystone: true}, files)
}

func load(d defaults, files Files) (*Policy, error) {
	p := &Policy{defaults: d, files: files}
	texts, err := files.read()
	if err != nil {
		return nil, err
	}
	h, err := hold(d, texts)
	if err != nil {
		return nil, err
	}
	p.held.Store(h)
	p.looks.taken = fingerprint(texts, nil)
	p.looks.seen = p.looks.taken
	return p, nil
}

func (f Files) none() bool { return f.File == "" && len(f.Dirs) == 0 }

func (f Files) read() ([]text, error) {
	var paths []string
	if f.File != "" {
		paths = append(paths, f.File)
	}
	for _, dir := range f.Dirs {
		inside, err := filesOf(dir)
		if err != nil {
			return nil, fmt.Errorf("policy-dir: %w", err)
		}
		paths = append(paths, inside...)
	}
	if f.File != "" && len(f.Dirs) == 0 {
		inside, err := filesOf(filepath.Join(filepath.Dir(f.File), besideFile))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("policy-file: %w", err)
		}
		paths = append(paths, inside...)
	}
	if len(paths) > filesMax {
		return nil, fmt.Errorf("policy-dir: there are %d files, the limit is %d", len(paths), filesMax)
	}
	texts := make([]text, len(paths))
	for i, path := range paths {
		content, err := readFile(path)
		if err != nil {
			return nil, fmt.Errorf("policy-file: %w", err)
		}
		texts[i] = text{path, content}
	}
	return texts, nil
}

// filesOf lists what counts in a directory. Links count as what they lead to:
// volumes of Kubernetes are made of them.
func filesOf(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			paths = append(paths, path)
		}
	}
	return paths, nil
}

func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is no file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	content, err := io.ReadAll(io.LimitReader(f, fileBytesMax+1))
	if err == nil && len(content) > fileBytesMax {
		err = fmt.Errorf("%s is larger than %d bytes", path, fileBytesMax)
	}
	return content, err
}

// digest stands for what the files held at one look, or for why they could not be
// read.
type digest [sha256.Size]byte

func fingerprint(texts []text, err error) digest {
	h := sha256.New()
	for _, t := range texts {
		fmt.Fprintf(h, "%q %d ", t.path, len(t.content))
		h.Write(t.content)
	}
	if err != nil {
		fmt.Fprintf(h, "error %v", err)
	}
	return digest(h.Sum(nil))
}

// looks is what a policy remembers of its files.
type looks struct {
	mu    sync.Mutex
	taken digest // what was taken in, or refused, last
	seen  digest // at the last look
	// trouble is why the files as they are now are not in force; nil if they are.
	trouble atomic.Pointer[string]
}

// Trouble says why the files as they are now are not in force, and the rules of
// before are; empty where all is well.
func (p *Policy) Trouble() string {
	if t := p.looks.trouble.Load(); t != nil {
		return *t
	}
	return ""
}

// Look reads the files, and takes in what has changed since. That counts when a second
// look finds the same, unless it is wanted now: somebody may be writing, and half a file
// is other rules. Taken says that other rules are in force from here on. What can't be
// read leaves the rules as they are; the error says so once, and Trouble as long as it
// lasts.
func (p *Policy) Look(now bool) (taken bool, err error) {
	if p.files.none() {
		return false, nil
	}
	p.looks.mu.Lock()
	defer p.looks.mu.Unlock()
	texts, err := p.files.read()
	found := fingerprint(texts, err)
	settled := found == p.looks.seen
	p.looks.seen = found
	if !now && (!settled || found == p.looks.taken) {
		return false, nil
	}
	p.looks.taken = found
	var next *held
	if err == nil {
		next, err = hold(p.defaults, texts)
	}
	if err != nil {
		trouble := "the policy's files are not taken, and the rules of before stay in force: " + err.Error()
		p.looks.trouble.Store(&trouble)
		return false, err
	}
	p.held.Store(next)
	p.looks.trouble.Store(nil)
	return true, nil
}
