package fault

// RebuildAdvice says how to have a node rebuilt from the others. It keeps the node's data, which may
// be the last copy unless the other nodes have a leader.
const RebuildAdvice = "once the other nodes have a leader, stop this node, move its data directory aside, and start it again"
