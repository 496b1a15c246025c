package check

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Kind is what an operation does.
type Kind string

// The kinds of operation. Each is one request to the store, whatever number of
// providers it spans.
const (
	Create        Kind = "create"         // creates a host with its inventory, in one transaction
	Remove        Kind = "remove"         // removes a host
	Move          Kind = "move"           // moves a host to another parent
	SetInventory  Kind = "set-inventory"  // sets a host's inventory
	Claim         Kind = "claim"          // replaces what consumers hold
	Amend         Kind = "amend"          // adds one amount to a consumer, or drops it if it is negative
	Place         Kind = "place"          // finds and claims a machine with Trait, for a new consumer
	MoveClaim     Kind = "move-claim"     // moves a claim to the other machine
	Wait          Kind = "wait"           // claims from the pool through the queue; may take several requests
	Release       Kind = "release"        // releases consumers
	Reshape       Kind = "reshape"        // changes inventories and claims together
	WritePair     Kind = "write-pair"     // writes both halves of the pair, optionally with a precondition
	WriteBulk     Kind = "write-stuff"    // adds and removes 400 kB of devices in one transaction
	CorrectTime   Kind = "correct-time"   // the cluster's own change; it takes a revision, and alters only times
	ReadProviders Kind = "read-providers" // reads all providers
	ReadTree      Kind = "read-tree"      // reads the tree of one root
	ReadConsumers Kind = "read-consumers" // reads all consumers
	ReadConsumer  Kind = "read-consumer"  // reads one consumer
)

// Reads reports whether operations of the kind change nothing.
func (k Kind) Reads() bool { return strings.HasPrefix(string(k), "read-") }

// Amends reports whether operations of the kind are amendments.
func (k Kind) Amends() bool { return k == Amend || k == MoveClaim }

// Level is the consistency of a read; empty for a write.
type Level string

// The levels.
const (
	Linearizable Level = "linearizable"
	Session      Level = "session"
	Stale        Level = "stale"
)

// Outcome is the result that the client saw.
type Outcome string

// The outcomes. A call that certainly did not happen is not part of a history.
const (
	OK       Outcome = "ok"
	Rejected Outcome = "rejected"
	Unknown  Outcome = "unknown"
)

// Amount is one allocation: a provider and a quantity.
type Amount struct {
	Provider int8 `json:"p"`
	Amount   int8 `json:"n"`
}

// ConsumerClaim sets a consumer's allocations. In an Amend, it changes one of them.
type ConsumerClaim struct {
	Consumer int8     `json:"c"`
	Amounts  []Amount `json:"amounts,omitempty"`
}

// Inventory is a provider's new total.
type Inventory struct {
	Provider int8  `json:"p"`
	Total    int32 `json:"total"`
}

// Args are an operation's arguments; each kind uses some.
type Args struct {
	Provider    int8            `json:"provider,omitempty"`
	Parent      int8            `json:"parent,omitempty"`
	Total       int32           `json:"total,omitempty"`
	Claims      []ConsumerClaim `json:"claims,omitempty"`
	Inventories []Inventory     `json:"inventories,omitempty"` // ascending
	// Numbered gives the inventory of a created host ids.
	Numbered bool `json:"numbered,omitempty"`
	// KeepSource makes a MoveClaim a migration. RepeatsTrait makes it require Trait, for a store that may not remember it.
	KeepSource   bool `json:"keep_source,omitempty"`
	RepeatsTrait bool `json:"repeats_trait,omitempty"`
	// Generation is the expected generation of PairLeft; nil for any.
	Generation *int32 `json:"generation,omitempty"`
}

// ProviderState is one provider, as read or as modelled.
type ProviderState struct {
	Exists     bool  `json:"exists,omitempty"`
	Parent     int8  `json:"parent,omitempty"`
	Total      int32 `json:"total,omitempty"` // 0 for no inventory
	Used       int32 `json:"used,omitempty"`
	Generation int32 `json:"gen,omitempty"`
}

// maxHeld is the number of providers that amendments can add to a claim: the hosts and PairRight.
const maxHeld = PairRoot - FixedHost + 1

// ConsumerState is one consumer. It exists while it holds something.
type ConsumerState struct {
	Held       [maxHeld]Amount `json:"held"` // ascending by provider, then zero
	Generation int32           `json:"gen,omitempty"`
	Conditions Conditions      `json:"conditions,omitzero"`
}

// Exists reports whether the consumer holds something.
func (c ConsumerState) Exists() bool { return c.Held[0].Amount != 0 }

// Reported is a generation reported in a write's response.
type Reported struct {
	Consumer   bool  `json:"consumer,omitempty"`
	Number     int8  `json:"number"`
	Generation int32 `json:"gen"`
}

// Op is one operation of a history.
type Op struct {
	Client int    `json:"client"`
	Kind   Kind   `json:"kind"`
	Level  Level  `json:"level,omitempty"`
	Node   string `json:"node,omitempty"` // set if the request was pinned to one node
	Args   Args   `json:"args"`

	// Call and Return are in nanoseconds since the history began. For an unknown outcome, Return is
	// when the client gave up; the operation may still take effect later.
	Call   int64 `json:"call"`
	Return int64 `json:"return"`

	Outcome Outcome `json:"outcome"`
	Code    string  `json:"code,omitempty"` // error code of a rejection
	// Index and Revision come from the response; 0 if absent.
	Index    uint64 `json:"index,omitempty"`
	Revision uint64 `json:"revision,omitempty"`
	// MinIndex is the index that a session read asked for.
	MinIndex uint64 `json:"min_index,omitempty"`
	// Replayed is set if the store returned the stored result of an earlier attempt.
	Replayed bool `json:"replayed,omitempty"`

	Providers *[Providers]ProviderState `json:"providers,omitempty"`
	Consumers *[Consumers]ConsumerState `json:"consumers,omitempty"`
	Reported  []Reported                `json:"told,omitempty"`
	// IDs are those of Consumers.
	IDs []HeldIDs `json:"ids,omitempty"`
}

// Written reports whether the operation is a write that was committed. That includes rejections, which
// are decided when the committed entry is applied. Only an amendment is rejected before the log.
func (o *Op) Written() bool {
	return !o.Kind.Reads() && (o.Outcome == OK || (o.Outcome == Rejected && !o.Kind.Amends()))
}

// String formats the operation on one line.
func (o *Op) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "[%.3fs-%.3fs] client %d %s", float64(o.Call)/1e9, float64(o.Return)/1e9, o.Client, o.Kind)
	if o.Level != "" {
		fmt.Fprintf(&s, " %s", o.Level)
	}
	if o.Node != "" {
		fmt.Fprintf(&s, " at %s", o.Node)
	}
	if args, err := json.Marshal(o.Args); err == nil && string(args) != "{}" {
		fmt.Fprintf(&s, " %s", args)
	}
	fmt.Fprintf(&s, " = %s", o.Outcome)
	if o.Code != "" {
		fmt.Fprintf(&s, " %s", o.Code)
	}
	if o.Revision != 0 {
		fmt.Fprintf(&s, " revision %d index %d", o.Revision, o.Index)
	}
	return s.String()
}

// History is the initial state and every later operation that may have taken effect, in any order.
type History struct {
	Initial State `json:"initial"`
	Ops     []*Op `json:"ops"`
}
