package cmdutil

import (
	"fmt"
	"os"
	"strings"

	"github.com/hashicorp/go-hclog"
	"go.yaml.in/yaml/v3"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// NodeID is the name of the node in a directory whose configuration says id.
// Nodes of badf218 took a name that looks like a number for one, and 1.10 for 1.1: who
// was called so stays that node.
func NodeID(dir, id string, log hclog.Logger) string {
	var number any
	if yaml.Unmarshal([]byte(id), &number) != nil || fmt.Sprint(number) == id {
		return id
	}
	there, err := datadir.ReadAny(dir)
	if err != nil || there.NodeID != fmt.Sprint(number) {
		return id
	}
	log.Warn("the node keeps the name that its data directory has: put it into the configuration, in quotes", "name", there.NodeID, "configuration", id)
	return there.NodeID
}

var notInNodeID = lazyregexp.New(`[^A-Za-z0-9._-]+`)

// DefaultNodeID is the name that the node in the directory has or, where there is none yet,
// the machine's: that may change.
func DefaultNodeID(dir string) (string, error) {
	if there, err := datadir.ReadAny(dir); err == nil {
		return there.NodeID, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("node-id: the host has no name: %w", err)
	}
	id := strings.Trim(notInNodeID.ReplaceAllString(host, "-"), "-._")
	if id == "" {
		return "", Usagef("node-id: the host's name %q can't serve as one", host)
	}
	return id[:min(len(id), 64)], nil
}
