// Package order describes what a user has asked for with one job.
//
// The flags of "treenode submit" fill in a [Description], which is then passed on whole. The waiter stores it, the job's
// machine gets its [Job], [Description.Record] makes the cluster's record from it, and [Description.Retry] copies it.
// docs/internals/job-fields.md lists the steps for a new field.
//
// The JSON of these types is stored, and is exchanged with other releases. A key is never renamed or reused.
package order
