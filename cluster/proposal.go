package cluster

import (
	"context"

	"github.com/treenode/treenode/fsm"
)

// Proposal is a call of Propose in two steps, so that one goroutine can have many commands in flight.
// One goroutine at a time may use it.
type Proposal interface {
	// Succeeded waits for the first attempt, and reports whether it was applied and not rejected.
	// Result then does not block.
	Succeeded() bool
	// Result retries if necessary, and returns what Propose would. It must be called exactly once.
	Result() (fsm.Result, error)
}

// StartProposal is like Propose, but returns once the command is queued.
func (n *Node) StartProposal(ctx context.Context, cmd fsm.Command) Proposal {
	return n.proposer.Start(ctx, cmd)
}

// StartProposal calls [Node.StartProposal] on the active node. It returns nil if the node is down.
func (s *Supervised) StartProposal(ctx context.Context, cmd fsm.Command) Proposal {
	n, err := s.serving()
	if err != nil {
		return nil
	}
	return n.StartProposal(ctx, cmd)
}
