package fault

import (
	"slices"
	"strings"
)

// The records of earlier failures in a data directory describe a fault in words alone. This file finds the code
// of such a text. A new fault needs only a code: add no phrase here.

type phraseRule struct {
	code    Code
	phrases []string // the rule applies if the message contains any of these
}

// troublePhrases is in order of priority: the first match wins.
var troublePhrases = []phraseRule{
	{DiskReadOnly, []string{"the file system is read-only"}},
	{WriteReadOnly, []string{"read-only file system"}},
	{AuditFailed, []string{"audit: "}},
	{DiskFull, []string{"disk full"}},
	{WriteNoSpace, []string{"no space left on device", "disk quota exceeded"}},
	{DirectoryLost, []string{"was deleted or unmounted while the node ran"}},
	{DiskSlow, []string{"is slow: a flush takes"}},
	{RolledBack, []string{"may not be used"}},
	{NewerFormat, []string{"unknown level ", "unknown kind of ", "this program reads up to "}},
	{OnlyCopy, []string{"no other member is known that could have another copy"}},
	{Corrupt, []string{" is damaged", " is corrupt"}},
	{DiskHung, []string{"has been in flight for", "hangs in the disk", "the disk hangs"}},
	{WriteFailed, []string{"no more writes"}},
	{Duplicate, []string{"this is a copy of its directory"}},
	{AwaitCertificate, []string{"(a certificate is not taken)"}},
	{AwaitAllVoters, []string{"all voters have to answer", "more --join addresses have to answer"}},
	{AwaitLeader, []string{"for a majority of the others to have a leader"}},
	{AwaitVoters, []string{"of the other voters whether its directory is up to date"}},
	{JoinToken, []string{"has no join token", "valid join token", "join token "}},
	{NotJoined, []string{"it belongs to no cluster yet"}},
	{CertificateExpired, []string{"its peer certificate has ended"}},
	{StillVotes, []string{"and still votes"}},
	{JoinBlocked, []string{"it can't join the other one"}},
	{Dissolved, []string{"has given itself up for cluster"}},
	{PolicyInvalid, []string{"the policy's files are not taken"}},
	{Removed, []string{"removed from the cluster"}},
	{NoMajority, []string{"no digest has a majority"}},
	{Halted, []string{"has digest", "state machine halted"}},
	{Killed, []string{"the process ended without saying why"}},
	{Crashed, []string{"panic: ", "fatal error: ", "SIGSEGV: ", "SIGBUS: ", "SIGABRT: "}},
	{TransferHung, []string{"a hand-over of leadership hangs"}},
	{AddressInUse, []string{"address already in use"}},
	{PermissionDenied, []string{"permission denied"}},
	{AwaitRebuild, []string{"it does not vote yet"}},
}

// Parse returns the code of a node's fault: code itself, or if that is empty, the code that message stands
// for. It returns "" if both are empty.
func Parse(code, message string) Code {
	if code != "" || message == "" {
		return Code(code)
	}
	for _, r := range troublePhrases {
		if slices.ContainsFunc(r.phrases, func(phrase string) bool { return strings.Contains(message, phrase) }) {
			return r.code
		}
	}
	return Other
}
