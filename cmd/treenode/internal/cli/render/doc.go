// Package render formats results for the terminal and for programs: tables, JSON, YAML,
// progress lines, and shell commands that are safe to paste. It knows nothing of flags
// or connections.
package render
