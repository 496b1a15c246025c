// Package ui serves the embedded web interface. It shows how full the store is,
// where resources are, who holds them, how jobs have ended, why a request does not
// fit, and whether the cluster is healthy.
// This package is not meant for use outside treenode: programs use package client.
//
// The page has no privileges and no session. It calls the native API like any other
// client, with the token that the user enters, and is read-only. Its
// Content-Security-Policy lets browsers load resources only from this node. Data
// from the store is inserted as text, never as markup.
//
// The files are plain HTML, CSS and ES modules, so "go build" is the only build
// step.
package ui
