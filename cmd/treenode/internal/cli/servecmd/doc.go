// Package servecmd implements the commands that run nodes: serve and dev.
package servecmd
