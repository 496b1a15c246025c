// Package render formats results for the terminal and for scripts: tables, JSON, YAML, progress
// lines, and shell commands that are safe to paste. It does not depend on flags or connections.
package render
