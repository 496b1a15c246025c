package cluster

import (
	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

// RequestID generates a request ID for a command that has none. Its timestamp is the cluster's time,
// not this node's clock. It is a version 8 UUID, or version 7 under the state machine's first rules,
// which treat it like the ID of a client with a correct clock.
func (n *Node) RequestID() (tree.UUID, error) {
	return RequestIDAt(n.Now(), n.replica.View().Tree.Rules())
}

// RequestIDAt is like RequestID for the given cluster time and rules.
func RequestIDAt(now tree.Time, rules tree.Rules) (tree.UUID, error) {
	random, err := uuid.NewRandom()
	if err != nil {
		return tree.UUID{}, errs.New(errs.Internal, err, "cannot generate a request id")
	}
	id, version := tree.UUID(random), byte(8)
	if rules < tree.RulesSecond {
		version = 7
	}
	millis := uint64(now) / 1000 //nolint:gosec // after 1970
	for i := range 6 {
		id[i] = byte(millis >> (40 - 8*i)) //nolint:gosec // its lowest byte
	}
	id[6] = id[6]&0x0f | version<<4
	return id, nil
}
