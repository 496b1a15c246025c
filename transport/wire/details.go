package wire

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// ConsumerDetails describe who made a claim and what runs on it. The client reports them and nothing
// verifies them, so they are for display only. Each string has at most MaxDetailBytes bytes.
type ConsumerDetails struct {
	// Login is the login name on the client's machine.
	Login string `json:"login,omitempty"`
	// Host and PID identify the process that holds the claim.
	Host string `json:"host,omitempty"`
	PID  int64  `json:"pid,omitempty"`
	// Command is a short form of the command line. Everybody who may read claims sees it, so it must
	// not contain secrets.
	Command string `json:"command,omitempty"`
	// StartedAt is when the claim began. In a request, it keeps the start of a claim that is imported
	// or made again; it is ignored if it lies in the future or the consumer exists.
	StartedAt time.Time `json:"started_at,omitzero"`
}

// MaxDetailBytes limits each string of ConsumerDetails.
const MaxDetailBytes = 255

// SetDetails replaces the details of an existing consumer. Empty details remove them.
type SetDetails struct {
	Consumer string          `json:"consumer"` // UUID
	Details  ConsumerDetails `json:"details"`
}

// unknownUser is shown for a consumer without a user.
const unknownUser = "unknown"

// Person returns user or, if that is empty or "unknown", the login name. d may be nil.
func (d *ConsumerDetails) Person(user string) string {
	if d != nil && (user == "" || user == unknownUser) {
		return cmp.Or(d.Login, user)
	}
	return user
}

// Label returns what to call a claim in front of people: its name, or else its person and command, as
// in "eva: python train.py". Without a command, the start of the UUID tells a person's claims apart. A
// claim without name and details is known by its UUID if its user is unknown or a Keystone ID, as for
// a server of Nova. d may be nil.
func (d *ConsumerDetails) Label(uuid, name, user string) string {
	person := cmp.Or(d.Person(user), unknownUser)
	if name != "" {
		return name
	}
	if d == nil && (person == unknownUser || isID(person)) {
		return uuid
	}
	if d != nil && d.Command != "" {
		return person + ": " + d.Command
	}
	return person + " (" + uuid[:min(len(uuid), 8)] + ")"
}

// isID reports whether user is a hexadecimal ID, which tells people no more than the claim's UUID.
func isID(user string) bool { return len(user) >= 32 && strings.Trim(user, "0123456789abcdef-") == "" }

// Person returns the consumer's user; see ConsumerDetails.Person.
func (c *Consumer) Person() string { return c.Details.Person(c.User) }

// Label returns what to call the claim; see ConsumerDetails.Label.
// A leftover is known by its state and its last user, as in "dirty, left by ann (build-1)".
func (c *Consumer) Label() string {
	if !c.IsLeftover() {
		return c.Details.Label(c.UUID, c.Name, c.User)
	}
	state := "dirty"
	if c.Type == TypeResting {
		state = "resting"
	}
	if c.Details == nil {
		return state
	}
	return state + ", " + c.Details.Command
}

// IsLeftover reports whether the claim only keeps something dirty or resting from being used.
func (c *Consumer) IsLeftover() bool {
	return c.Project == AfterUseProject && (c.User == "" || slices.Contains(c.Unset, UnsetUser))
}

// Label returns what to call the claim; see ConsumerDetails.Label.
func (h *Holder) Label() string { return h.Details.Label(h.Consumer, h.Name, h.User) }
