// Package jobstop gives the treenode command the client's calls that stop jobs, or say when they stop. No other program
// needs them, so they are not part of package client's API.
package jobstop
