// Package submit has the rules of "treenode submit" and "treenode retry". From the cluster's records and the user's stored
// orders, it makes a [Batch] of new orders, and notices for the user. The caller gives the orders to the waiter, and prints
// the notices.
//
// A submission calls [Batch.SetPredecessors], [Batch.SetCopy] and [Batch.FindEarlier], then [Batch.Add] for each job, and
// [Earlier.MarkRepeats]. Once the waiter has accepted the jobs, it calls [Earlier.Settle], the only function here that
// changes a record. A retry calls [Batch.PlanRetry], and then [Retry.Fill].
//
// # Known limits
//
// A named submission reads the orders of the failures that count under its name, until it has found the jobs that it repeats.
// So a loop of submissions slows down while thousands of its jobs have failed.
//
// A loop that waits for each job before it rewrites the script looks like a correction, if the names of its jobs differ in
// more than numbers. A retry then runs the present file, unless a later job of that loop is retried by the same command.
//
// Passwords have no checksum, so the retries of a loop over passwords all get the caller's.
//
// A retry whose submission fails after its record was added is canceled in its owner's name. If the next submission of
// that name does not repeat the retry, the retry is dismissed. The failure that it replaced then no longer counts either.
package submit
