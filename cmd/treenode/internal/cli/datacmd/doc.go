// Package datacmd implements the commands for backups and data directories: backup,
// restore, recover, trust and inspect.
package datacmd
