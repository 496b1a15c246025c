package jobid

import "strings"

// A job's stored record says who has canceled the job only in these phrases, and a waiting job takes them from a node's
// message. So the phrases never change. Add no phrase here.
const (
	canceledPhrase = "canceled"
	waitingPhrase  = "the waiting claim was "
)

// CanceledReason returns the reason in the record of a canceled job. by may be empty.
func CanceledReason(by string) string {
	if by == "" {
		return canceledPhrase
	}
	return canceledPhrase + " by " + by
}

// IsCanceledReason reports whether a reason is from CanceledReason.
func IsCanceledReason(reason string) bool { return strings.HasPrefix(reason, canceledPhrase) }

// CanceledMessage returns the message with which a node rejects a waiting claim that was canceled.
func CanceledMessage(by string) string { return waitingPhrase + CanceledReason(by) }

// ReasonOfMessage turns a CanceledMessage into its CanceledReason. It returns any other text as it is.
func ReasonOfMessage(message string) string { return strings.TrimPrefix(message, waitingPhrase) }
