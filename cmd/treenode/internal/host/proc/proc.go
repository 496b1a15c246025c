package proc

import (
	"bytes"
	"errors"
	"strconv"
)

// Stat is the content of /proc/PID/stat.
type Stat struct {
	// Name is chosen by the process, and can hold any character.
	Name            string
	State           byte
	Parent, Session int
	Flags           uint64
	// Exited is false for a zombie with other threads, one of which may hang in a GPU driver.
	Exited bool
	// Started is in clock ticks since the boot.
	Started uint64
	// Caught and Ignored have bit N-1 set if the process catches or ignores signal N.
	Caught, Ignored uint64
}

// ParseStat reports false if text is incomplete or malformed.
func ParseStat(text []byte) (Stat, bool) {
	// Fields are counted from the end of the name.
	const stateField, parentField, sessionField, flagsField, threadsField, startField, ignoredField, caughtField = 0, 1, 3, 6, 17, 19, 30, 31
	begin, end := bytes.IndexByte(text, '('), bytes.LastIndexByte(text, ')')
	fields := bytes.Fields(text[end+1:])
	if begin < 0 || end < begin || len(fields) <= caughtField {
		return Stat{}, false
	}
	parent, parentErr := strconv.Atoi(string(fields[parentField]))
	session, sessionErr := strconv.Atoi(string(fields[sessionField])) // -1 while the process is being reaped
	err := errors.Join(parentErr, sessionErr)
	number := func(field int) uint64 {
		n, numberErr := strconv.ParseUint(string(fields[field]), 10, 64)
		err = errors.Join(err, numberErr)
		return n
	}
	state := fields[stateField][0]
	stat := Stat{
		Name: string(text[begin+1 : end]), State: state, Parent: parent, Session: session, Flags: number(flagsField),
		Exited: state == 'Z' && number(threadsField) <= 1, Started: number(startField), Caught: number(caughtField), Ignored: number(ignoredField),
	}
	return stat, err == nil
}

// Fields returns the values of a file with lines of the form "name: value", such as /proc/PID/status.
// Of several lines with one name, the first counts.
func Fields(text []byte) map[string]string {
	fields := map[string]string{}
	for line := range bytes.Lines(text) {
		key, value, _ := bytes.Cut(line, []byte(":"))
		name := string(bytes.TrimSpace(key))
		if _, seen := fields[name]; !seen {
			fields[name] = string(bytes.TrimSpace(value))
		}
	}
	return fields
}
