package jobid

import (
	"strings"
	"unicode/utf8"
)

// Jobs may share a name, but claims may not. A job that has no record yet is known only by its claim, so if its name is
// taken, the claim's name is NAME#ID.

// maxClaimNameLen is the number of characters that the name of a claim may have.
const maxClaimNameLen = 200

// ClaimName returns the name for the claim of a job whose own name is taken. It returns "" if that would be too long, or
// if name is such a result already.
func ClaimName(name, id string) string {
	unique := name + "#" + id
	if JobName(name, id) != name || utf8.RuneCountInString(unique) > maxClaimNameLen {
		return ""
	}
	return unique
}

// JobName returns the name of the job with an ID, given the name of its claim.
func JobName(claimName, id string) string { return strings.TrimSuffix(claimName, "#"+id) }
