package tree

import "fmt"

// Time is an instant in microseconds since the Unix epoch, UTC, stamped by the
// proposer of a transaction.
type Time int64

// rfc3339 formats the time in UTC, in whole seconds. It does its own calendar arithmetic because this
// package must not import time.
func (t Time) rfc3339() string {
	const day = 24 * 60 * 60
	seconds := int64(t) / second
	days, rest := seconds/day, seconds%day
	// Years begin with March, so that a leap day is the last of one; eras have 400 years.
	days += 719_468 // from 0000-03-01 to 1970-01-01
	era, dayOf := days/146_097, days%146_097
	year := (dayOf - dayOf/1460 + dayOf/36_524 - dayOf/146_096) / 365
	dayOf -= 365*year + year/4 - year/100
	month := (5*dayOf + 2) / 153
	dayOf -= (153*month + 2) / 5
	year += 400 * era
	if month += 3; month > 12 {
		month, year = month-12, year+1
	}
	return fmt.Sprintf("%04d-%02d-%02dT%02d:%02d:%02dZ", year, month, dayOf+1, rest/3600, rest/60%60, rest%60)
}

// rfc3339Micros is like rfc3339, with microseconds.
func (t Time) rfc3339Micros() string {
	whole := t.rfc3339()
	return fmt.Sprintf("%s.%06dZ", whole[:len(whole)-1], int64(t)%second)
}
