package peer

import (
	"strings"

	"github.com/hashicorp/raft"
)

// NodeOf returns the node ID in a Raft server ID, which has the form node@instance.
// The instance identifies the data directory.
func NodeOf(serverID string) string {
	if at := strings.LastIndexByte(serverID, '@'); at >= 0 {
		return serverID[:at]
	}
	return serverID
}

// StreamTarget combines a server's address and ID into the key by which Raft
// streams are dialed and pooled. A node that lost its directory is a new server at
// the same address, so a stream to one must not carry messages for the other.
func StreamTarget(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return addr + "#" + raft.ServerAddress(id)
}

// SplitStreamTarget reverses StreamTarget. If target names no server, server is
// empty.
func SplitStreamTarget(target raft.ServerAddress) (addr, server string) {
	addr, server, _ = strings.Cut(string(target), "#")
	return addr, server
}
