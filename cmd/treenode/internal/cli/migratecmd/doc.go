// Package migratecmd implements the import and export commands.
package migratecmd
