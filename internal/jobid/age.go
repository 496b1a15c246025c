package jobid

import "time"

// CountsFor is how long after its end a job outlasts new submissions of its name. A later one dismisses it.
const CountsFor = 30 * 24 * time.Hour
