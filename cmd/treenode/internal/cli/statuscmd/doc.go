// Package statuscmd implements "treenode status". The server computes the content; this package only
// formats it.
package statuscmd
