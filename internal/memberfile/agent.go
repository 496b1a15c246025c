package memberfile

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

const (
	// DefaultRunDir is where a machine's agent usually keeps AgentFile.
	DefaultRunDir = "/run/treenode"
	// AgentFile is the name of the file in which the agent describes its cluster. The file holds an Agent
	// as JSON, and is readable by all users of the machine.
	AgentFile = "cluster"
)

// Agent describes the cluster of a machine's agent.
type Agent struct {
	// Endpoints are the addresses in the agent's configuration.
	Endpoints []string `json:"endpoints"`
	// CAs holds the Fingerprints of the certificates that the agent trusts.
	CAs []string `json:"cas,omitempty"`
	// ID and Members are set once the agent has reached the cluster. Members are all URLs that it uses.
	ID      string   `json:"id,omitempty"`
	Members []string `json:"members,omitempty"`
}

// ReadAgent reads the AgentFile in runDir. The error wraps fs.ErrNotExist if there is none.
func ReadAgent(runDir string) (a Agent, err error) {
	file, err := os.Open(filepath.Join(runDir, AgentFile))
	if err != nil {
		return a, err
	}
	defer file.Close() //nolint:errcheck // it was only read
	if err := json.NewDecoder(io.LimitReader(file, maxFileBytes)).Decode(&a); err != nil {
		return a, fmt.Errorf("%s: %w", file.Name(), err)
	}
	return a, nil
}

// FromAgent returns a function for client.WithMemberSource that gives a login the addresses which this machine's agent
// knows. It gives none unless the agent is in the login's cluster: the agent must trust the login's CA, and have the
// cluster ID that the login has saved. If the login has saved none, the two must share a configured endpoint instead.
// An empty runDir means DefaultRunDir.
func FromAgent(runDir, ca string, endpoints []string) func(saved string) (cluster string, urls []string) {
	return func(saved string) (string, []string) {
		a, err := ReadAgent(cmp.Or(runDir, DefaultRunDir))
		sameCluster := a.ID == saved
		if saved == "" {
			sameCluster = slices.ContainsFunc(endpoints, func(e string) bool { return contains(a.Endpoints, e) })
		}
		if err != nil || !sameCluster || !a.Trusts(ca) {
			return "", nil
		}
		return a.ID, State{Members: a.Members}.onlyHTTPS().Members
	}
}

// Trusts reports whether the agent trusts one of the certificates in a PEM text.
func (a Agent) Trusts(ca string) bool {
	return slices.ContainsFunc(Fingerprints(ca), func(f string) bool { return slices.Contains(a.CAs, f) })
}

// Fingerprints returns the SHA-256 of each certificate in a PEM text, in hex.
func Fingerprints(text string) (all []string) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if sum := sha256.Sum256(block.Bytes); block.Type == "CERTIFICATE" {
			all = append(all, hex.EncodeToString(sum[:]))
		}
	}
	return all
}
