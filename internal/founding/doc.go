// Package founding defines the file of credentials that a new cluster starts with
// ("treenode serve --auth-founding-file"). The file holds token hashes, never tokens.
package founding
