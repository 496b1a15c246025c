package confusable

import "strings"

// OtherIPVersion reports whether one name is about IPv4 and the other about IPv6. They differ in one character, but
// neither is a misspelling of the other.
func OtherIPVersion(a, b string) bool {
	a, b = strings.ToUpper(a), strings.ToUpper(b)
	return (strings.Contains(a, "V6") && strings.Contains(b, "V4")) || (strings.Contains(a, "V4") && strings.Contains(b, "V6"))
}
