package dispatch

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hostpath"
	"github.com/treenode/treenode/cmd/treenode/internal/host/pyenv"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

// This file finds the machines on which Python would import another clone of the job's project. A machine that lacks the
// install, or has it under another name, is not found.

// imports describes the submitting machine's editable installs of the job's project.
type imports struct {
	// Dir is the job's working directory, and Prefixes is the result of pyenv.Prefixes.
	Dir      string           `json:"Dir"`
	Prefixes []string         `json:"Prefixes"`
	Installs []projectInstall `json:"Installs"`
}

// projectInstall is a pyenv.Install with paths in the project.
type projectInstall struct {
	Name string `json:"Name"`
	// Inside has those paths. They are relative to the working directory, because each machine may reach a share through other
	// symbolic links. Outside has the other paths: easy-install.pth lists several projects.
	Inside  []string `json:"Inside"`
	Outside []string `json:"Outside,omitempty"`
}

// imports reads the installs as they are now, because they may change while a job waits. It returns nil if there is
// nothing to compare. A job with a copy imports from that copy.
func (f *Fleet) imports() *imports {
	if f.Job.Copy != nil {
		return nil
	}
	defer UseFiles(f.Area)()
	found := &imports{Dir: string(f.Job.Dir), Prefixes: pyenv.Prefixes(Convert[string](f.Job.Env), f.Job.Needs.Paths()...)}
	dir := hostpath.Resolve(found.Dir)
	for _, install := range pyenv.Installs(found.Prefixes...) {
		if own := splitInstall(install, dir); len(own.Inside) > 0 {
			found.Installs = append(found.Installs, own)
		}
	}
	if len(found.Installs) == 0 {
		return nil
	}
	return found
}

// splitInstall sorts the paths of an install by whether they lie in the project around a working directory.
func splitInstall(install pyenv.Install, dir string) projectInstall {
	project := projectcopy.ProjectAround(dir)
	if install.Source != "" && hostpath.IsWithin(project, hostpath.Resolve(install.Source)) { // without git, only the install shows the project's root
		project = hostpath.Resolve(install.Source)
	}
	split := projectInstall{Name: install.Name}
	for _, path := range pathsOf(install) {
		resolved := hostpath.Resolve(path)
		if relative, err := filepath.Rel(dir, resolved); err == nil && hostpath.IsWithin(resolved, project) {
			split.Inside = append(split.Inside, relative)
		} else {
			split.Outside = append(split.Outside, path)
		}
	}
	return split
}

// key identifies the installs in the key of a finding. It is empty for nil.
func (im *imports) key() string {
	if im == nil {
		return ""
	}
	return " " + digest([]string{fmt.Sprint(*im)})
}

// check says which install of this machine leads elsewhere, or returns "". The receiver may be nil.
func (im *imports) check() string {
	if im == nil {
		return ""
	}
	paths := map[string][]string{}
	for _, install := range pyenv.Installs(im.Prefixes...) {
		paths[install.Name] = append(paths[install.Name], pathsOf(install)...)
	}
	dir := hostpath.Resolve(im.Dir)
	for _, want := range im.Installs {
		missing, other := slices.Clone(want.Inside), ""
		for _, path := range paths[want.Name] {
			relative, _ := filepath.Rel(dir, hostpath.Resolve(path)) // both paths are absolute
			missing = slices.DeleteFunc(missing, func(m string) bool { return m == relative })
			if other == "" && !slices.Contains(want.Inside, relative) && !slices.Contains(want.Outside, path) {
				other = path
			}
		}
		if len(missing) > 0 && other != "" {
			return fmt.Sprintf("its editable install leads to %s, not to %s. Keep the environment in the shared directory, or repeat \"pip install -e\" there",
				other, filepath.Join(dir, missing[0]))
		}
	}
	return ""
}

// pathsOf returns the paths from which an install imports or, if they are unknown, the directory that was installed.
func pathsOf(install pyenv.Install) []string {
	paths := slices.Concat(install.Dirs, slices.Sorted(maps.Values(install.Modules)))
	if len(paths) == 0 {
		return []string{install.Source}
	}
	return paths
}
