package render

import "github.com/treenode/treenode/internal/phrase"

// Count is phrase.Count.
func Count(n int64, noun string) string { return phrase.Count(n, noun) }

// QuotedList is phrase.QuotedList.
func QuotedList(names []string) string { return phrase.QuotedList(names) }

// ShellQuote is phrase.ShellQuote.
func ShellQuote(word string) string { return phrase.ShellQuote(word) }

// ShellCommand is phrase.ShellCommand.
func ShellCommand(command string, names []string, flags ...string) string {
	return phrase.ShellCommand(command, names, flags...)
}
