package membership

import "fmt"

// clusterInRejection returns the cluster ID in the message of a peer.CodeOtherCluster error. Nodes that
// predate LevelRules reject every call from another cluster, and name their own only there.
func clusterInRejection(message string) (id string, ok bool) {
	_, err := fmt.Sscanf(message, "this node belongs to cluster %q", &id)
	return id, err == nil
}
