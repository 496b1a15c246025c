package main

import (
	"os"
	"strings"
	"testing"
)

// The README's figures are those of the page.
func TestREADME(t *testing.T) {
	figures, err := os.ReadFile("../../" + figuresPage)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	now := strings.Split(withHeadlines(string(text), string(figures)), "\n")
	for i, line := range strings.Split(string(text), "\n") {
		if line != now[i] {
			t.Errorf("README.md:%d has\n%s\nand by %s it is\n%s", i+1, line, figuresPage, now[i])
		}
	}
	for row := range headlines {
		if !strings.Contains(string(text), "\n| "+row+" | ") {
			t.Errorf("README.md has no row %q", row)
		}
	}
	for _, h := range headlines {
		if !strings.Contains(string(figures), "\n| "+h.row+" | ") {
			t.Errorf("%s has no row %q", figuresPage, h.row)
		}
	}
	for _, row := range []string{"\n| candidates-flat@10 | ", "\n| write at the leader | "} {
		if withHeadlines(string(text), strings.Replace(string(figures), row, row+"1", 1)) == string(text) {
			t.Errorf("the figure in %q changed, and the README did not", row)
		}
	}
}
