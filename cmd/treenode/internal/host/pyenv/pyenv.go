package pyenv

import (
	"encoding/json"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// maxFileBytes is how much of a file is read.
const maxFileBytes = 1 << 20

// Install is what one .pth file adds to Python's imports. All paths are absolute.
type Install struct {
	// Name is the file's name, without the extension, and without the version that setuptools puts there.
	Name string
	// Source is the directory that was installed, or "" if the installer has not recorded it.
	Source string
	// Dirs are added to sys.path.
	Dirs []string
	// Modules maps dotted names to paths, as setuptools' finder does. The path of a single file lacks its extension.
	Modules map[string]string
	// RunsCode is set if the file runs other code than setuptools' finder, so that Dirs and Modules may be incomplete.
	RunsCode bool
}

// Prefixes returns the directories below which a job may find installed packages. env has the job's variables, and
// programs has the absolute paths of its program and interpreters.
func Prefixes(env []string, programs ...string) (prefixes []string) {
	values := map[string]string{}
	for _, setting := range env {
		name, value, _ := strings.Cut(setting, "=")
		values[name] = value
	}
	var candidates []string
	for _, program := range append(slices.Clip(programs), findPython(values["PATH"])) {
		if prefix, ok := strings.CutSuffix(filepath.Dir(program), "/bin"); ok && prefix != "/usr" { // pip does not install in /usr
			candidates = append(candidates, prefix)
		}
	}
	candidates = append(candidates, values["VIRTUAL_ENV"], values["CONDA_PREFIX"], filepath.Join(values["HOME"], ".local"), "/usr/local")
	for _, prefix := range candidates {
		if !filepath.IsAbs(prefix) || slices.Contains(prefixes, prefix) {
			continue
		}
		prefixes = append(prefixes, prefix)
		if strings.Contains(readFile(prefix, "pyvenv.cfg"), "include-system-site-packages = false") {
			break
		}
	}
	return prefixes
}

func findPython(searchPath string) string {
	for _, dir := range filepath.SplitList(searchPath) {
		path := filepath.Join(dir, "python3")
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// Installs returns the editable installs below the prefixes, in the order in which Python reads them.
func Installs(prefixes ...string) (installs []Install) {
	for _, prefix := range prefixes {
		for _, site := range glob(prefix, "lib/python*/*-packages") {
			site = filepath.Join(prefix, site)
			sources := readSources(site)
			for _, name := range glob(site, "*.pth") {
				install := readInstall(site, name)
				install.Source = sources[name]
				if install.Source != "" || len(install.Dirs)+len(install.Modules) > 0 {
					installs = append(installs, install)
				}
			}
		}
	}
	return installs
}

var (
	versionedName = lazyregexp.New(`^(__editable__\.[^-]+)-`)
	finderImport  = lazyregexp.New(`^import (__editable___\w+_finder);`)
	mappingLine   = lazyregexp.New(`(?m)^MAPPING\b.*`)
	mappingEntry  = lazyregexp.New(`'([^'/]+)': (?:'(/[^'\\]*)'|"(/[^"\\]*)")`)
)

func readInstall(site, name string) Install {
	install := Install{Name: strings.TrimSuffix(name, ".pth"), Modules: map[string]string{}}
	if match := versionedName.FindStringSubmatch(name); match != nil {
		install.Name = match[1]
	}
	for line := range strings.Lines(readFile(site, name)) {
		line = strings.TrimSpace(line)
		switch finder := finderImport.FindStringSubmatch(line); {
		case finder != nil:
			mapping := mappingLine.Compiled().FindString(readFile(site, finder[1]+".py"))
			for _, entry := range mappingEntry.Compiled().FindAllStringSubmatch(mapping, -1) {
				install.Modules[entry[1]] = filepath.Clean(entry[2] + entry[3])
			}
		case strings.HasPrefix(line, "import "), strings.HasPrefix(line, "import\t"):
			install.RunsCode = true
		case filepath.IsAbs(line):
			install.Dirs = append(install.Dirs, filepath.Clean(line))
		case strings.HasPrefix(line, "../"): // other relative paths stay in the environment
			install.Dirs = append(install.Dirs, filepath.Join(site, line))
		}
	}
	return install
}

// readSources maps each file of an editable distribution to the directory that was installed; see PEP 610.
func readSources(site string) map[string]string {
	sources := map[string]string{}
	for _, info := range glob(site, "*.dist-info") {
		var origin struct {
			URL     string `json:"url"`
			DirInfo struct {
				Editable bool `json:"editable"`
			} `json:"dir_info"`
		}
		if json.Unmarshal([]byte(readFile(site, info, "direct_url.json")), &origin) != nil || !origin.DirInfo.Editable {
			continue
		}
		source, err := url.Parse(origin.URL)
		if err != nil {
			continue
		}
		for line := range strings.Lines(readFile(site, info, "RECORD")) {
			path, _, _ := strings.Cut(line, ",")
			sources[filepath.Base(path)] = source.Path
		}
	}
	return sources
}

func glob(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
	return names
}

func readFile(elem ...string) string {
	file, err := os.OpenFile(filepath.Join(elem...), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer file.Close() //nolint:errcheck // it was only read
	text, _ := io.ReadAll(io.LimitReader(file, maxFileBytes))
	return string(text)
}

// Modules returns the top-level names of the standard and installed modules below the prefixes, and of the system's.
func Modules(prefixes ...string) map[string]bool {
	names := map[string]bool{}
	for _, prefix := range append(slices.Clip(prefixes), "/usr") {
		for _, path := range append(glob(prefix, "lib/python*/*"), glob(prefix, "lib/python*/*-packages/*")...) {
			names[strings.TrimSuffix(filepath.Base(path), ".py")] = true
		}
	}
	return names
}
