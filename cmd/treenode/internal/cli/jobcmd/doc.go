// Package jobcmd implements the commands that look after jobs: jobs, logs, wait, cancel and dismiss.
//
// A name selects only the caller's own jobs, even for an administrator. A row that stands for many jobs of one name
// also counts those that ended before --since. JSON has no such rows.
//
// The cluster knows only a short form of a command, so "jobs" reads the full command from the caller's orders. The table
// shortens the command. "jobs ID", -o wide and command_line in JSON show it in full. Unless the jobs are named, at most
// 1,000 orders are read, and for a table only as many as take 0.2 seconds.
//
// wait warns once if jobs stay out of touch.
package jobcmd
