package input

import (
	"fmt"
	"strings"
)

// Bool parses a boolean in any common spelling, such as true, yes, on or 1.
func Bool(text string) (bool, error) {
	switch strings.ToLower(Trim(text)) {
	case "true", "yes", "on", "y", "t", "1":
		return true, nil
	case "false", "no", "off", "n", "f", "0":
		return false, nil
	}
	return false, fmt.Errorf("true or false is needed, not %q", text)
}
