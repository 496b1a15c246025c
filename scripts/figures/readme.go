package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// headline identifies a row of the page that the README's table repeats.
type headline struct{ section, row, other string }

// headlines are the README rows that compare treenode with another system.
var headlines = map[string]headline{
	"claims of a Go program, 256 goroutines":                 {"Beside etcd", "client-claims@256", "etcd"},
	"reads of a Go program, 256 goroutines":                  {"Beside etcd", "client-reads@256", "etcd"},
	"claims and releases of ids from a range, 64 goroutines": {"Beside PostgreSQL", "range, 64 callers", "PostgreSQL"},
	"claims and releases of ids from a range, 1 goroutine":   {"Beside PostgreSQL", "range, 1 caller", "PostgreSQL"},
	"searches over 1,000 hosts, 10 clients":                  {"Beside Placement", "candidates-flat@10", "Placement"},
	"claims of one Placement API client, with raft-wal":      {"Log stores", "claims@1", "raft-boltdb"},
}

// The README's rows of times.
const (
	failover = "next write after the leader is killed, median"
	zones    = "a claim across three simulated zones, median"
)

// updateREADME copies the page's headline figures into the README.
func updateREADME(page string) error {
	figures, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(page), "..", "..", "README.md")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(withHeadlines(string(text), string(figures))), 0o644) //nolint:gosec // for everybody to read
}

// withHeadlines returns the README with the page's current figures.
func withHeadlines(readme, page string) string {
	rows := map[string]string{}
	for _, part := range strings.Split(page, "\n## ")[1:] {
		heading, _, _ := strings.Cut(part, "\n")
		for line := range strings.Lines(part) {
			cells := strings.Split(strings.TrimSpace(line), " | ")
			if heading == "Failover" && len(cells) == 4 && strings.HasSuffix(cells[1], "s") && rows[failover] == "" {
				rows[failover] = cells[1] + " |"
			}
			if heading == "Three zones" && cells[0] == "| write at the leader" && len(cells) > 3 {
				rows[zones] = cells[1] + " ms | etcd: " + cells[3] + " ms"
			}
			for name, source := range headlines {
				if heading == source.section && cells[0] == "| "+source.row && len(cells) > 4 && rows[name] == "" {
					rows[name] = cells[1] + "/s | " + source.other + ": " + cells[4] + "/s"
				}
			}
		}
	}
	lines := strings.Split(readme, "\n")
	for i, line := range lines {
		name, _, _ := strings.Cut(strings.TrimPrefix(line, "| "), " | ")
		if figures := rows[name]; figures != "" {
			lines[i] = "| " + name + " | " + figures + " |"
		}
	}
	return strings.Join(lines, "\n")
}
