// Package phrase formats the parts of messages: counts, lists of names, and commands to paste.
package phrase
