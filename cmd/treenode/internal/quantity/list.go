package quantity

import "strings"

// Split splits a list such as VCPU=1,000,MEMORY_MB=4GiB at commas, except thousands
// separators. A comma is a thousands separator if it follows a digit and the next
// part starts with three digits and has no "=".
func Split(list string) []string {
	var parts []string
	for part := range strings.SplitSeq(list, ",") {
		if n := len(parts); n > 0 && continuesNumber(parts[n-1], part) {
			parts[n-1] += "," + part
			continue
		}
		parts = append(parts, part)
	}
	return parts
}

func continuesNumber(prev, part string) bool {
	digits := len(part) - len(strings.TrimLeft(part, "0123456789"))
	return digits == 3 && !strings.Contains(part, "=") && prev != "" && prev[len(prev)-1] >= '0' && prev[len(prev)-1] <= '9'
}
