package storetest

import (
	"context"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/internal/memberlist"
)

// This file has the methods for the parts of a real node that the fake lacks.

// Live returns an empty response, because there is no queue and there are no samples.
func (n *Node) Live(context.Context, cluster.LiveRequest) (cluster.LiveResponse, error) {
	return cluster.LiveResponse{}, nil
}

// StartProposal returns nil, so that the caller uses Propose.
func (n *Node) StartProposal(context.Context, fsm.Command) cluster.Proposal { return nil }

// ReadLocal is a stale read, because there is no log.
func (n *Node) ReadLocal(ctx context.Context) (*fsm.View, error) {
	return n.Read(ctx, cluster.Stale, 0)
}

// FlushAudit does nothing, because there is no audit log.
func (n *Node) FlushAudit(context.Context, uint64) error { return nil }

// MemberAPIs returns nil, so that clients learn no other addresses.
func (n *Node) MemberAPIs() *memberlist.List { return nil }

// CutOff returns false, because there is no network.
func (n *Node) CutOff() bool { return false }

// Stats returns only the status, because nothing is measured.
func (n *Node) Stats() cluster.Stats { return cluster.Stats{Status: n.Status()} }
