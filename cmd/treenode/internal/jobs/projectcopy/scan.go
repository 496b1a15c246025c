package projectcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file selects the files of a copy.

// maxScanned limits the entries that Scan looks at, so that it refuses a huge project quickly.
const maxScanned = 2 * maxEntries

// maxEmptyDepth is how many levels of directories without files are copied, as from "mkdir -p results/figures".
const maxEmptyDepth = 4

// Snapshot is a project whose files have been selected.
type Snapshot struct {
	// Copy is complete once WriteArchive has succeeded.
	Copy *Copy

	root, workDir string
	// entries has what is copied, by its name in the project.
	entries            map[string]fs.FileInfo
	omitted, untracked []string
	bytes              int64
	// ignoring has the directories in which git would ignore any new entry, and hasCode those of them with tracked code.
	ignoring, hasCode map[string]bool
	// dataDirs are linked whole, although they have copied files.
	dataDirs []string
}

// Scan selects the files of the project around a working directory, whose path must have no symbolic links.
func Scan(ctx context.Context, workDir string) (*Snapshot, error) {
	root, err := findProject(workDir)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(root)
	if err != nil {
		return nil, err
	}
	c := &Copy{Project: []byte(root), Alias: []byte(aliasOf(root)), Mode: permissions(info) | 0o700}
	s := &Snapshot{Copy: c, root: root, workDir: workDir, entries: map[string]fs.FileInfo{}}
	s.ignoring, s.hasCode = map[string]bool{}, map[string]bool{}
	if err := s.scanDir(ctx, ".", nil); err != nil {
		return nil, err
	}
	if err := s.checkLimits(); err != nil {
		return nil, err
	}
	if exists(root, ".git") {
		commit, _ := runGit(ctx, root, "", "rev-parse", "--verify", "HEAD") // a new repository has no commit
		c.Commit = strings.TrimSpace(commit)
	}
	sortOmitted(s.omitted)
	s.omitted = slices.Concat(s.dataDirs, s.omitted)
	size := 0
	for _, name := range s.omitted {
		size += len(name) + 1
		if size <= maxOmittedBytes {
			c.Omitted = append(c.Omitted, []byte(name))
		}
	}
	return s, nil
}

// sortOmitted puts the topmost names first. Of many similar files, all but the first few come last, so that they do not
// push other entries out of Copy.Omitted.
func sortOmitted(names []string) {
	counts, round := map[string]int{}, map[string]int{}
	for _, name := range names {
		kind := filepath.Dir(name) + "/" + filepath.Ext(name)
		round[name] = counts[kind] / maxListed
		counts[kind]++
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Or(round[a]-round[b], depth(a)-depth(b)) })
}

// findProject returns the git work tree or the copy around a directory, or else that directory. A repository in the
// home itself, as for dotfiles, does not count.
func findProject(workDir string) (string, error) {
	home, _ := filepath.EvalSymlinks(os.Getenv("HOME")) // a home that is missing cannot be copied
	if isWithin(home, workDir) || workDir == "/" {
		return "", fmt.Errorf("%s is or contains your home, which is not copied. Change to the project's directory", workDir)
	}
	for dir := workDir; dir != "/" && !isWithin(home, dir); dir = filepath.Dir(dir) {
		if exists(dir, ".git") || exists(dir, manifestFile) {
			return dir, nil
		}
	}
	return workDir, nil
}

func isWithin(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }

// aliasOf returns the prefix of $PWD that resolves to root through a symbolic link, or "".
func aliasOf(root string) string {
	for dir := os.Getenv("PWD"); filepath.IsAbs(dir) && dir != "/" && dir != root; dir = filepath.Dir(dir) {
		if resolved, _ := filepath.EvalSymlinks(dir); resolved == root {
			return dir
		}
	}
	return ""
}

// permissions returns the permission bits for the copy of a file. The copy has the user's own group, so the rights of
// another group do not carry over.
func permissions(info fs.FileInfo) fs.FileMode {
	mode := info.Mode().Perm()
	if int(statOf(info).Gid) != os.Getegid() {
		mode = mode&^0o070 | (mode&0o007)<<3
	}
	return mode
}

// scanDir adds the entries of a directory. git is nil outside a work tree.
func (s *Snapshot) scanDir(ctx context.Context, dir string, git gitFiles) error {
	entries, err := os.ReadDir(filepath.Join(s.root, dir))
	if err == nil && exists(s.root, dir, ".git") {
		git, err = listGitFiles(ctx, filepath.Join(s.root, dir))
		if err == nil {
			err = s.findDataDirs(ctx, filepath.Join(s.root, dir), git)
		}
	}
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	for _, entry := range entries {
		if len(s.entries)+len(s.omitted) >= maxScanned {
			break // checkLimits then fails
		}
		err := s.scanEntry(ctx, filepath.Join(dir, entry.Name()), git)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // an editor's temporary file may have gone
			return err
		}
	}
	return nil
}

func (s *Snapshot) scanEntry(ctx context.Context, name string, git gitFiles) error {
	path := filepath.Join(s.root, name)
	if isExcluded(name) || (s.inDataDir(name) && git[path] == ignored) {
		return nil
	}
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if git[path] != tracked && info.Mode().IsRegular() && isLog(path) {
		return nil
	}
	if !s.selects(ctx, path, info, git) {
		if !s.inDataDir(name) {
			s.omitted = append(s.omitted, name)
		}
		return nil
	}
	s.entries[name] = info
	if info.IsDir() {
		if s.isDataDir(name) && !s.inDataDir(name) && !isWithin(s.workDir, path) {
			s.dataDirs = append(s.dataDirs, name)
		}
		return s.scanDir(ctx, name, git)
	}
	s.bytes += info.Size()
	if git[path] == untracked && !s.inDataDir(name) {
		s.untracked = append(s.untracked, name)
	}
	return nil
}

// selects reports whether an entry is copied, and not linked.
func (s *Snapshot) selects(ctx context.Context, path string, info fs.FileInfo, git gitFiles) bool {
	switch {
	case isWithin(s.workDir, path): // through a link, the job would start in the project itself
		return true
	case git != nil && git[path] == ignored:
		return info.IsDir() && hasOnlyLogs(path, maxEmptyDepth) && isUnignored(ctx, path)
	case info.IsDir(): // a Python environment works only at its own path
		return git[path] == tracked || !(isEnvironment(path) || exists(path, stateDir))
	}
	return info.Mode().Type() == fs.ModeSymlink || isSmallFile(info)
}

func isEnvironment(dir string) bool { return exists(dir, "pyvenv.cfg") || exists(dir, "conda-meta") }

func isSmallFile(info fs.FileInfo) bool {
	return info.Mode().IsRegular() && info.Size() <= maxFileBytes
}

var (
	excludedName = lazyregexp.New(`^(\.git|__pycache__|\.treenode-.*|treenode-[0-9a-f]{8}\.log)$`)
	firstLogLine = lazyregexp.New(`^treenode: \S+ \S+ job [0-9a-f]{8} `)
)

// isExcluded reports whether an entry is neither copied nor linked.
func isExcluded(name string) bool { return excludedName.MatchString(filepath.Base(name)) }

// isLog reports whether a regular file is the log of a job. It reads the first line, because --log allows any name.
func isLog(path string) bool {
	const headBytes = 64
	head, err := readFile(path, headBytes)
	return err == nil && firstLogLine.MatchString(string(head))
}

// hasOnlyLogs reports whether a directory has no files but the logs of jobs, and at most depth levels. Such a directory
// counts as empty, so that the logs of one submission do not give the next one another copy.
func hasOnlyLogs(path string, depth int) bool {
	dir, err := os.Open(path)
	if err != nil {
		return false
	}
	defer dir.Close() //nolint:errcheck // it was only read
	for {
		entries, err := dir.ReadDir(1) // the directory may be a huge data set
		if err != nil {
			return errors.Is(err, io.EOF)
		}
		child := filepath.Join(path, entries[0].Name())
		switch {
		case entries[0].IsDir() && depth > 1 && hasOnlyLogs(child, depth-1):
		case entries[0].Type().IsRegular() && isLog(child):
		default:
			return false
		}
	}
}

// checkLimits returns an error that names the largest entries if the project exceeds a limit.
func (s *Snapshot) checkLimits() error {
	names := slices.Collect(maps.Keys(s.entries))
	weight := func(string) int64 { return 1 }
	format := func(n int64) string { return fmt.Sprint(n) }
	var excess string
	switch {
	case s.bytes > maxBytes:
		weight = func(name string) int64 { return s.entries[name].Size() }
		format = formatBytes
		excess = fmt.Sprintf("it has more than %d MiB", maxBytes>>20)
	case len(s.entries) > maxEntries:
		excess = fmt.Sprintf("it has more than %d files", maxEntries)
	case len(s.omitted) > maxLinks:
		names = s.omitted
		excess = fmt.Sprintf("it needs more than %d links, one for each ignored file that is beside a copied one", maxLinks)
	default:
		return nil
	}
	totals := map[string]int64{}
	for _, name := range names {
		top, _, _ := strings.Cut(name, "/")
		totals[top] += weight(name)
	}
	largest := slices.SortedFunc(maps.Keys(totals), func(a, b string) int { return cmp.Or(cmp.Compare(totals[b], totals[a]), cmp.Compare(a, b)) })
	for i, name := range largest {
		largest[i] = fmt.Sprintf("%s (%s)", name, format(totals[name]))
	}
	remedy := "List directories with data in .gitignore, and untrack their files, so that they are linked"
	if !exists(s.root, ".git") {
		remedy = "Run \"git init\", and list directories with data in .gitignore, so that they are linked"
	}
	return fmt.Errorf("the project is too large to copy: %s. The largest entries of %s are %s. %s", excess, s.root, list(largest), remedy)
}

func formatBytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

// HasFile reports whether an absolute path is in the project, and leads to a file that is copied.
func (s *Snapshot) HasFile(path string) bool {
	resolved, _ := filepath.EvalSymlinks(path) // the result is empty if the file is missing
	info := s.entries[s.Copy.relative(resolved)]
	return info != nil && !info.IsDir() && s.Copy.relative(path) != ""
}

// Notes returns the lines that tell the user what is in the copy. texts are the job's arguments and its script.
func (s *Snapshot) Notes(texts []string, paths ...jobscript.Path) []string {
	notes := []string{"the project is copied as " + s.Copy.Path() + " on the job's machine, and what the job writes stays there"}
	if len(s.untracked) > 0 {
		notes = append(notes, "these untracked files are copied too: "+list(s.untracked))
	}
	if len(s.omitted) > 0 {
		notes = append(notes, s.linkNotes()...)
	}
	for _, text := range texts {
		if _, path := splitArgument(text); s.HasFile(path) {
			continue
		}
		for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(" \t\n\"'=:;&", r) }) {
			if s.isFrozen(word) {
				return append(notes, "warning: "+word+" in the command leads to the project, not to the copy. If the job reads code from there, use a relative path")
			}
		}
	}
	return append(notes, s.scriptNotes(paths)...)
}
