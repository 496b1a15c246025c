package holdrule

import "time"

// LockClass is the resource class of the locks of package client/lock.
const LockClass = "CUSTOM_LOCK"

// StuckAfter is how long a job must outlast its end and its grace period to count as stuck, as it does if one of its
// processes survives SIGKILL. The queue then stops counting on that end, and "treenode doctor" names the job.
const StuckAfter = time.Minute
