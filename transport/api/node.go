package api

import (
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/api/internal/rest"
)

// Node is the part of cluster.Node that this package uses.
type Node = rest.Node

var _ Node = (*cluster.Node)(nil)
