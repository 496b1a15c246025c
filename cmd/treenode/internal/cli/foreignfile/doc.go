// Package foreignfile recognizes the lists of hosts that other tools use, so that
// "treenode apply" can say what to do instead of reporting a syntax error.
package foreignfile
