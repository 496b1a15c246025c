package local

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/treenode/treenode/internal/portprobe"
)

// This range is below the kernel's ephemeral ports, so a stopped node's port stays free.
// It begins above 10080, the highest port that browsers refuse to open.
const (
	firstPort = 10081
	lastPort  = 32000
)

// portCounter gives concurrently created clusters different ports. Each process starts at a random
// offset.
var portCounter atomic.Uint32

func init() { portCounter.Store(rand.Uint32N(lastPort - firstPort)) } //nolint:gosec // not secret

// FreePorts returns n unused ports on 127.0.0.1.
func FreePorts(n int) ([]int, error) {
	var found []int
	for range lastPort - firstPort {
		if len(found) == n {
			return found, nil
		}
		port := int(firstPort + portCounter.Add(1)%(lastPort-firstPort))
		if checkPortFree(port) == nil {
			found = append(found, port)
		}
	}
	return nil, errors.New("no port of 127.0.0.1 is free")
}

// checkPortFree returns an error if the port is in use.
func checkPortFree(port int) error { return portprobe.Check(context.Background(), Loopback(port)) }

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

const portsFile = "ports.json"

// loadPorts returns the ports saved in the cluster's directory, or allocates and saves new ones.
func loadPorts(o Options) ([]int, error) {
	path := filepath.Join(o.Dir, portsFile)
	b, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return newPorts(o, path)
	case err != nil:
		return nil, err
	}
	var ports []int
	if err := json.Unmarshal(b, &ports); err != nil || len(ports) != 2*o.Nodes {
		return nil, fmt.Errorf("%s does not list the ports of %d nodes; was the directory created for a different number of nodes?", path, o.Nodes)
	}
	return ports, nil
}

func newPorts(o Options, path string) (ports []int, err error) {
	if o.BasePort == 0 {
		if ports, err = FreePorts(2 * o.Nodes); err != nil {
			return nil, err
		}
	} else {
		for i := range 2 * o.Nodes {
			if err := checkPortFree(o.BasePort + i); err != nil {
				return nil, err
			}
			ports = append(ports, o.BasePort+i)
		}
	}
	b, err := json.Marshal(ports)
	if err != nil {
		return nil, err
	}
	return ports, os.WriteFile(path, b, 0o600)
}
