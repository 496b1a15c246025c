package main

import (
	"fmt"
	"strings"
)

// mutation is a known bug and what should notice it.
type mutation struct {
	name string
	// bug describes what the mutation breaks.
	bug   string
	edits []edit
	// faults are the campaign faults that should reveal the bug, most promising first. If there are
	// none, whyNoFaults gives the reason.
	faults      []string
	whyNoFaults string
	test        target
	// whyMissed, if set, is why no check is expected to catch the mutation.
	whyMissed string
}

// edit replaces text that occurs exactly once in a file of this repository. The go command does not
// support overlays for other modules' files.
type edit struct {
	file     string
	old, new string
}

// target is one test of a package of this repository.
type target struct{ dir, name string }

func (t target) String() string { return t.dir + " " + t.name }

// staleEditError reports an edit that no longer applies.
type staleEditError struct {
	mutation, file string
	found          int
}

func (e *staleEditError) Error() string {
	return fmt.Sprintf("the mutation %s no longer applies: its text occurs %d times in %s, want once", e.mutation, e.found, e.file)
}

// apply makes the edit in a file's content. The error is a *fitError.
func (e edit) apply(mutation, content string) (string, error) {
	if n := strings.Count(content, e.old); n != 1 {
		return "", &staleEditError{mutation, e.file, n}
	}
	return strings.Replace(content, e.old, e.new, 1), nil
}
