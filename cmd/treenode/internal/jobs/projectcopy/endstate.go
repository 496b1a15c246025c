package projectcopy

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// This file records the new files of a copy when a job ends. That tells a result which a later job has replaced from a file
// that the later job has added, or has written again with the same content.

// These limits keep the end of a job quick.
const (
	maxRecordedEntries = 500
	maxSummedBytes     = 64 << 10
)

// noSum stands for the checksum of a file that is too large, or cannot be read.
const noSum = "-"

// endState describes a file as it was when a job ended.
type endState struct {
	created, written time.Time
	sum              string
}

// recordEndStates describes the topmost files at or below the given entries, for a job that has its mark.
func (w *Workspace) recordEndStates(id string, names []string) []byte {
	s := w.sourceFor([]string{id})
	var text []byte
	for next := 0; next < min(len(names), maxRecordedEntries); next++ {
		name, path := names[next], s.inCopy(names[next])
		switch info, err := os.Lstat(path); {
		case err != nil, isIncidental(path):
		case info.IsDir() && len(names) < maxRecordedEntries:
			for _, child := range firstNames(path, maxComparedPerDir) {
				names = append(names, filepath.Join(name, child))
			}
		case info.Mode().IsRegular():
			line := fmt.Sprint(created(path).UnixNano(), s.writtenNow(name).UnixNano(), " ", smallSum(path), " ", name, "\x00")
			if !s.isLate(modified(path)) { // another job may still be writing
				text = append(text, line...)
			}
		}
	}
	return text
}

// readEndStates returns what recordEndStates has found when the last predecessor ended.
func (s *source) readEndStates() map[string]endState {
	text, _ := os.ReadFile(s.inCopy(endStatesPrefix + s.last)) // without the list, the files' present times count
	states := map[string]endState{}
	for _, line := range splitNames(string(text)) {
		var created, written int64
		if _, err := fmt.Sscan(line, &created, &written); err != nil {
			continue
		}
		if fields := strings.SplitN(line, " ", 4); len(fields) == 4 {
			states[fields[3]] = endState{time.Unix(0, created), time.Unix(0, written), fields[2]}
		}
	}
	return states
}

// hasEndContent reports whether the file at a path is known to equal the entry as the last predecessor has left it.
func (s *source) hasEndContent(name, path string) bool {
	state, ok := s.endStates()[name]
	return ok && state.sum != noSum && state.sum == smallSum(path)
}

// firstCreated returns when a file was created, also if a later job has put another file in its place.
func (s *source) firstCreated(name string) time.Time {
	if state, ok := s.endStates()[name]; ok {
		return state.created
	}
	return created(s.inCopy(name))
}

func smallSum(path string) string {
	if info, err := os.Lstat(path); err != nil || info.Size() > maxSummedBytes {
		return noSum
	}
	return cmp.Or(checksum(path), noSum)
}
