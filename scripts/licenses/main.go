// Command licenses prints the file THIRD_PARTY_LICENSES: the licences and notices of Go and of every
// module that a released program links, and where to get their source.
//
// It fails if a module has no licence, or one that is not accepted. Run it in the repository's root:
//
//	go run ./scripts/licenses >THIRD_PARTY_LICENSES
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// architectures are those that scripts/release builds for.
var architectures = []string{"amd64", "arm64"}

func main() {
	if len(os.Args) > 1 {
		fmt.Fprintln(os.Stderr, "Usage: go run ./scripts/licenses >THIRD_PARTY_LICENSES")
		os.Exit(2)
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "licenses:", err)
		os.Exit(1)
	}
}

func run() error {
	goroot, err := goCommand(nil, "env", "GOROOT")
	if err != nil {
		return err
	}
	runtime, err := goComponent(strings.TrimSpace(string(goroot)))
	if err != nil {
		return err
	}
	packages, err := linkedPackages()
	if err != nil {
		return err
	}
	modules, err := moduleComponents(packages)
	if err != nil {
		return err
	}
	_, err = os.Stdout.WriteString(format(append([]component{runtime}, modules...)))
	return err
}

// goPackage is the part of go list's output that is needed here.
type goPackage struct {
	Dir     string
	GoFiles []string
	Module  *goModule // nil in the standard library
}

type goModule struct {
	Path    string
	Version string
	Dir     string
	Main    bool
	Replace *goModule
}

// linkedPackages returns the packages of the program, once for each architecture that links them.
func linkedPackages() ([]goPackage, error) {
	var all []goPackage
	for _, arch := range architectures {
		env := []string{"GOOS=linux", "GOARCH=" + arch, "CGO_ENABLED=0"}
		out, err := goCommand(env, "list", "-deps", "-json=Dir,GoFiles,Module", "./cmd/treenode")
		if err != nil {
			return nil, err
		}
		for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
			var p goPackage
			if err := dec.Decode(&p); err != nil {
				return nil, fmt.Errorf("go list: %w", err)
			}
			all = append(all, p)
		}
	}
	return all, nil
}

func goCommand(env []string, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...) //nolint:gosec // fixed arguments
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", args[0], err)
	}
	return out, nil
}
