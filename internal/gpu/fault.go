package gpu

import (
	"fmt"
	"strings"
)

// Fault is a state that keeps programs off a GPU until it passes or is repaired. The agent cordons
// such a GPU, so jobs wait for it. The zero value means that there is none.
type Fault struct {
	Problem string `json:"problem,omitempty"`
	// Remedy says what an administrator can do; empty if waiting is enough.
	Remedy string `json:"remedy,omitempty"`
}

// Unread is the fault of a GPU about which the driver has not answered yet.
var Unread = Fault{Problem: "the agent is waiting for the driver's first answer"}

// Missing is the reason of the agent's cordon on a device that has vanished.
const Missing = "missing from the machine"

const (
	faultPrefix     = "not working: "
	remedySeparator = ". Remedy: "
	// maxProblemRunes leaves room for the remedy in the 255 characters of a cordon's reason.
	maxProblemRunes = 100
)

// IsZero reports whether there is no fault.
func (f Fault) IsZero() bool { return f == Fault{} }

// Reason describes f as the reason for taking its GPU out of service. It is empty for the zero value.
func (f Fault) Reason() string {
	if f.Remedy == "" {
		return f.Problem
	}
	return fmt.Sprintf("%s%.*s%s%s", faultPrefix, maxProblemRunes, f.Problem, remedySeparator, f.Remedy)
}

// ParseFault returns the fault at the end of a reason in a status, if it needs a remedy.
func ParseFault(reason string) (Fault, bool) {
	if reason == Missing {
		return Fault{Missing, "look for the card with lspci; if it won't be back, release its claims and remove its provider"}, true
	}
	_, rest, _ := strings.Cut(reason, faultPrefix)
	problem, remedy, ok := strings.Cut(rest, remedySeparator)
	return Fault{problem, remedy}, ok
}

// WithoutRemedy shortens a reason that ends with a fault.
func WithoutRemedy(reason string) string {
	if fault, ok := ParseFault(reason); ok {
		return strings.TrimSuffix(reason, remedySeparator+fault.Remedy)
	}
	return reason
}
