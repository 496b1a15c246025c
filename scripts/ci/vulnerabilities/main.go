// Command vulnerabilities runs govulncheck to find known vulnerabilities in the code that treenode
// calls.
//
// It fetches the vuln.go.dev database as a Go module (golang.org/x/vulndb), so the database is pinned
// like any dependency and only the module proxy is needed. It checks the standard library of the
// toolchain in go.mod, which releases are built with.
//
// With -binary it scans built programs, as their users would. A released program has no symbol table, so
// that scan reports every vulnerability of a linked module, called or not.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	govulncheck = "golang.org/x/vuln/cmd/govulncheck"
	scanner     = "v1.11.0"
	vulndb      = "golang.org/x/vulndb"
)

func main() {
	database := flag.String("database", "v0.0.0-20261105234957-e22db6528018", "version of the module "+vulndb+"; latest for the newest")
	binary := flag.Bool("binary", false, "scan the programs that the arguments name, instead of packages")
	flag.Usage = func() {
		fmt.Fprintf(flag.CommandLine.Output(), "Usage: go run ./scripts/ci/vulnerabilities [-database VERSION] [PACKAGES | -binary PROGRAMS]\n\n"+
			"Exit codes: 0 no known vulnerabilities, 1 some were found or the check failed, 2 wrong usage.\n\n")
		flag.PrintDefaults()
	}
	flag.Parse()
	if *binary && flag.NArg() == 0 {
		flag.Usage()
		os.Exit(2)
	}
	if err := run(*database, scanArguments(*binary, flag.Args())); err != nil {
		fmt.Fprintln(os.Stderr, "vulnerabilities:", err)
		os.Exit(1)
	}
}

// scanArguments returns the arguments for each run of govulncheck, which takes one program at a time.
func scanArguments(binary bool, targets []string) [][]string {
	if len(targets) == 0 {
		return [][]string{{"./..."}}
	}
	if !binary {
		return [][]string{targets}
	}
	var scans [][]string
	for _, program := range targets {
		scans = append(scans, []string{"-mode=binary", program})
	}
	return scans
}

func run(version string, scans [][]string) error {
	toolchain, err := moduleToolchain()
	if err != nil {
		return err
	}
	tools, err := filepath.Abs("dist/tools")
	if err != nil {
		return err
	}
	install := exec.Command("go", "install", govulncheck+"@"+scanner)
	install.Env = append(os.Environ(), "GOBIN="+tools)
	install.Stdout, install.Stderr = os.Stderr, os.Stderr
	if err := install.Run(); err != nil {
		return fmt.Errorf("install %s: %w", govulncheck, err)
	}
	entries, version, err := download(version)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "vulnerabilities")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // best effort; it is a temporary directory
	count, err := writeDatabase(entries, dir)
	if err != nil {
		return err
	}
	for _, args := range scans {
		scan := exec.Command(filepath.Join(tools, "govulncheck"), append([]string{"-db", "file://" + dir}, args...)...) //nolint:gosec // what was just installed, and the caller's arguments
		scan.Env = append(os.Environ(), "GOTOOLCHAIN="+toolchain)
		scan.Stdout, scan.Stderr = os.Stdout, os.Stderr
		if err := scan.Run(); err != nil {
			return fmt.Errorf("govulncheck %s: %w", strings.Join(args, " "), err)
		}
	}
	fmt.Printf("no known vulnerabilities: checked %d reports of %s\n", count, version)
	return nil
}

func moduleToolchain() (string, error) {
	var mod struct{ Toolchain string }
	out, err := exec.Command("go", "mod", "edit", "-json").Output()
	if err != nil {
		return "", fmt.Errorf("go mod edit: %w", err)
	}
	if err := json.Unmarshal(out, &mod); err != nil {
		return "", err
	}
	if mod.Toolchain == "" {
		return "", errors.New("go.mod names no toolchain")
	}
	return mod.Toolchain, nil
}

// download fetches the database module and returns its directory of reports and its version.
func download(version string) (dir, resolvedVersion string, err error) {
	var errs bytes.Buffer
	get := exec.Command("go", "mod", "download", "-json", vulndb+"@"+version) //nolint:gosec // a version that the caller gives
	get.Dir = os.TempDir()                                                    // run outside this module, which does not depend on the database
	get.Env = append(os.Environ(), "GOFLAGS=")
	get.Stderr = &errs
	out, err := get.Output()
	var m struct{ Dir, Version, Error string }
	if err := json.Unmarshal(out, &m); err != nil || m.Dir == "" {
		return "", "", fmt.Errorf("cannot download the database: %s%s", m.Error, errs.String())
	}
	if err != nil {
		return "", "", fmt.Errorf("cannot download the database: %w", err)
	}
	return filepath.Join(m.Dir, "data", "osv"), m.Version, nil
}

// report is the part of an OSV report (ossf.github.io/osv-schema) that the index needs.
type report struct {
	ID       string    `json:"id"`
	Modified time.Time `json:"modified"`
	Aliases  []string  `json:"aliases"`
	Affected []struct {
		Package struct {
			Name string `json:"name"`
		} `json:"package"`
	} `json:"affected"`
}

type indexEntry struct {
	ID       string    `json:"id"`
	Modified time.Time `json:"modified"`
	Aliases  []string  `json:"aliases,omitempty"`
}

type module struct {
	Path  string       `json:"path"`
	Vulns []indexEntry `json:"vulns"`
}

// writeDatabase writes the reports as a version 1 database (go.dev/security/vuln/database) and returns
// their number. The index omits the fixed versions, whose only purpose is to save network requests.
func writeDatabase(from, to string) (int, error) {
	paths, err := filepath.Glob(filepath.Join(from, "*.json"))
	if err != nil {
		return 0, err
	}
	if len(paths) == 0 {
		return 0, fmt.Errorf("there are no reports in %s", from)
	}
	for _, dir := range []string{"ID", "index"} {
		if err := os.MkdirAll(filepath.Join(to, dir), 0o700); err != nil {
			return 0, err
		}
	}
	var newest time.Time
	var all []indexEntry
	modules := map[string][]indexEntry{}
	for _, path := range paths {
		r, err := copyReport(path, filepath.Join(to, "ID", filepath.Base(path)))
		if err != nil {
			return 0, err
		}
		if r.Modified.After(newest) {
			newest = r.Modified
		}
		all = append(all, indexEntry{r.ID, r.Modified, r.Aliases})
		for _, a := range r.Affected {
			vulns := modules[a.Package.Name]
			if len(vulns) == 0 || vulns[len(vulns)-1].ID != r.ID {
				modules[a.Package.Name] = append(vulns, indexEntry{ID: r.ID, Modified: r.Modified})
			}
		}
	}
	var byModule []module
	for path, vulns := range modules {
		byModule = append(byModule, module{path, vulns})
	}
	for name, content := range map[string]any{
		"db": map[string]time.Time{"modified": newest}, "modules": byModule, "vulns": all,
	} {
		text, err := json.Marshal(content)
		if err != nil {
			return 0, err
		}
		if err := os.WriteFile(filepath.Join(to, "index", name+".json"), text, 0o600); err != nil {
			return 0, err
		}
	}
	return len(all), nil
}

// copyReport copies a report and returns its parsed fields.
func copyReport(from, to string) (r report, err error) {
	f, err := os.Open(from)
	if err != nil {
		return r, err
	}
	text, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return r, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("%s: %w", from, err)
	}
	return r, os.WriteFile(to, text, 0o600)
}
