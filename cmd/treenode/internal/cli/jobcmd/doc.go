// Package jobcmd implements the commands that look after jobs: jobs, logs, wait and cancel.
package jobcmd
