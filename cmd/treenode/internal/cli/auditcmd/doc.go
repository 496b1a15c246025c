// Package auditcmd implements the commands that show changes: audit, history and watch.
package auditcmd
