// Package jobstop gives the treenode command the client's calls about when jobs get SIGTERM. No other program
// needs them, so they are not part of package client's API.
package jobstop
