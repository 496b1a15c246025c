package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

const figuresPage = "docs/reference/figures.md"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	err := build(ctx)
	if err == nil {
		err = errors.Join(run(ctx, figuresPage, os.Args[1:], os.Stdout), updateREADME(figuresPage))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1) //nolint:gocritic // the process ends
	}
}

// build builds this tree's treenode and puts it first in PATH. It sets the options of a release for all later
// builds too, so that every section measures the same static program, which is compiled only once.
func build(ctx context.Context) error {
	dir, err := filepath.Abs("dist/bench")
	if err != nil {
		return err
	}
	flags, err := exec.CommandContext(ctx, "go", "env", "GOFLAGS").Output()
	if err != nil {
		return fmt.Errorf("go env: %w", err)
	}
	if err := errors.Join(os.Setenv("GOFLAGS", strings.TrimSpace(string(flags))+" -trimpath"), os.Setenv("CGO_ENABLED", "0")); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "go", "build", "-pgo=cmd/treenode/release.pgo", "-o", dir+"/treenode", "./cmd/treenode").CombinedOutput(); err != nil { //nolint:gosec // a fixed command
		return fmt.Errorf("%w: %s", err, out)
	}
	return os.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// section is a section of the page that has a command.
type section struct {
	name    string
	command string
	results string // including the line with the date and machine
}

// sections returns the sections that have a measuring command.
func sections(text string) []section {
	var all []section
	for _, part := range strings.Split(text, "\n## ")[1:] {
		_, rest, found := strings.Cut(part, "\n```sh measures\n")
		command, results, closed := strings.Cut(rest, "\n```\n")
		if found && closed {
			heading, _, _ := strings.Cut(part, "\n")
			all = append(all, section{strings.ToLower(strings.ReplaceAll(heading, " ", "-")), command, results})
		}
	}
	return all
}

func run(ctx context.Context, page string, names []string, log io.Writer) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	all := sections(string(text))
	for _, name := range names {
		if !slices.ContainsFunc(all, func(s section) bool { return s.name == name }) {
			var known []string
			for _, s := range all {
				known = append(known, s.name)
			}
			return fmt.Errorf("no section %q: %s", name, strings.Join(known, ", "))
		}
	}
	var failed error
	for _, s := range all {
		if len(names) > 0 && !slices.Contains(names, s.name) {
			continue
		}
		fmt.Fprintf(log, "\n%s: %s\n", s.name, s.command)
		found, err := measure(ctx, s.command, log)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", s.name, err))
			continue
		}
		newResults := fmt.Sprintf("\n%s, %d cores, %s:\n\n%s", time.Now().Format("2 January 2006"), runtime.NumCPU(), cpuModel(), found)
		text = bytes.Replace(text, []byte("\n"+s.command+"\n```\n"+s.results), []byte("\n"+s.command+"\n```\n"+newResults), 1)
		if err := os.WriteFile(page, text, 0o644); err != nil { //nolint:gosec // for everybody to read
			return err
		}
	}
	return failed
}

// measure returns the tables and notes that the command prints.
func measure(ctx context.Context, command string, log io.Writer) (string, error) {
	var out bytes.Buffer
	c := exec.CommandContext(ctx, "bash", "-euc", command) //nolint:gosec // the page's own
	c.Stdout, c.Stderr = io.MultiWriter(&out, log), log
	if err := c.Run(); err != nil {
		return "", err
	}
	found := results(out.String())
	if found == "" {
		return "", errors.New("it printed no table")
	}
	return found, nil
}

// results extracts the tables and notes from a command's output.
func results(printed string) string {
	var b strings.Builder
	kind := byte(0)
	for line := range strings.Lines(printed) {
		if !strings.HasPrefix(line, "| ") && !strings.HasPrefix(line, "|-") && !strings.HasPrefix(line, "- ") {
			continue
		}
		if kind != 0 && kind != line[0] {
			b.WriteByte('\n')
		}
		kind = line[0]
		b.WriteString(formatRow(line))
	}
	return b.String()
}

func cpuModel() string {
	b, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return runtime.GOARCH
	}
	for line := range strings.Lines(string(b)) {
		if name, ok := strings.CutPrefix(line, "model name"); ok {
			return strings.TrimSpace(strings.TrimLeft(name, "\t :"))
		}
	}
	return runtime.GOARCH
}
