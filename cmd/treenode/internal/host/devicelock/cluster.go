package devicelock

import (
	"encoding/json"

	"github.com/treenode/treenode/internal/memberfile"
)

const clusterFile = memberfile.AgentFile

// Cluster identifies the cluster of the machine's agent, so that a user's login can be chosen for it.
type Cluster = memberfile.Agent

// Cluster returns what PublishCluster has recorded. The error wraps fs.ErrNotExist if it has not.
func (d Dir) Cluster() (Cluster, error) { return memberfile.ReadAgent(string(d)) }

// PublishCluster records the agent's cluster.
func (d Dir) PublishCluster(c Cluster) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return d.WriteFile(clusterFile, append(text, '\n'))
}
