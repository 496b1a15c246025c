// Package devicelock manages a machine's run directory, which records the machine's
// provider and which devices are in use. It works while the cluster is unreachable.
//
// The directory has a file "host" with the UUID of the machine's provider, and a directory
// "locks" with one file per provider, named by its UUID. "treenode agent" creates them. A job
// holds an exclusive flock on the file of each of its devices, and so does every process that
// inherits the descriptor. If an allocation ratio lets N jobs share a device, each holds a shared
// flock and one of N slots, and jobs on one claim take turns. For CPUs, memory and disk space, a job
// locks as many bytes of the provider's file as it has claimed.
//
// Guarantees: a provider's lock never has more holders than its capacity allows, regardless of
// the cluster's state, and even if the process that took the lock has died. Files are never removed,
// because a new file would be a second lock.
//
// Known limits: locks are a convention. They do not stop a program that takes none.
// Once the process that took a lock has died, its job counts as gone, even if processes that inherited
// the lock still run. The job may then be continued on other devices.
package devicelock
