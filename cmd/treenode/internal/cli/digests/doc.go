// Package digests compares the states of a cluster's members, for "cluster digest", doctor and "dev --faults".
// It compares only digests of the same log index, so a member that lags does not count as different.
package digests
