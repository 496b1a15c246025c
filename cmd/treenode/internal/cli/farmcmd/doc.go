// Package farmcmd implements "treenode farm", which writes the providers as a file for
// "treenode apply".
package farmcmd
