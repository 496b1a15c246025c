package memberfile

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/internal/memberlist"
)

const (
	maxFileBytes = 64 << 10
	// maxWait limits the wait for a file server. One that works responds within that time.
	maxWait = 200 * time.Millisecond
	https   = "https://"
)

// State is the content of a file.
type State struct {
	Cluster string `json:"cluster"`
	// Members are the URLs of the members' APIs.
	Members []string `json:"members"`
	// Preferred is the URL to try first. It is set only while the first configured endpoint fails.
	Preferred string `json:"preferred,omitempty"`
}

// Path returns the file in dir for a client with the given endpoints.
func Path(dir string, endpoints []string) string {
	var addresses []string
	for _, e := range endpoints {
		addresses = append(addresses, address(e))
	}
	slices.Sort(addresses)
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(addresses), ",")))
	return filepath.Join(dir, fmt.Sprintf("members-%x.json", sum[:6]))
}

// address returns the same string for all spellings of an https endpoint.
func address(endpoint string) string {
	return strings.TrimRight(strings.TrimPrefix(strings.ToLower(endpoint), https), "/")
}

// Read returns the state in a file. It blocks if the file server hangs.
func Read(path string) State {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return State{}
	}
	var s State
	content, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(content, &s) != nil {
		return State{}
	}
	if s.Cluster == "" || strings.ContainsFunc(s.Cluster, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return State{}
	}
	return s.onlyHTTPS()
}

// Load is like Read, but returns an empty state if the file server hangs.
func Load(path string) State { return LoadWithin(path, maxWait) }

// LoadWithin is like Load, with another limit on the wait.
func LoadWithin(path string, limit time.Duration) State {
	result := make(chan State, 1)
	go func() { result <- Read(path) }()
	select {
	case s := <-result:
		return s
	case <-time.After(limit):
		return State{}
	}
}

// Remove deletes a file, if it exists.
func Remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (s State) onlyHTTPS() State {
	secure := State{Cluster: s.Cluster}
	for _, u := range s.Members {
		if strings.HasPrefix(u, https) && len(secure.Members) < memberlist.MaxURLs {
			secure.Members = append(secure.Members, u)
		}
	}
	if strings.HasPrefix(s.Preferred, https) {
		secure.Preferred = s.Preferred
	}
	return secure
}

// Nodes returns the members' addresses, and the configured endpoints that are not among them. If nothing shows
// that the client reaches members at their own addresses, as behind a load balancer, nodes is configured.
func (s State) Nodes(configured []string) (nodes, others []string) {
	for _, e := range configured {
		if contains(s.Members, e) {
			nodes = append(nodes, e)
		} else {
			others = append(others, e)
		}
	}
	if len(nodes) == 0 && !contains(s.Members, s.Preferred) {
		return others, nil
	}
	for _, u := range s.Members {
		if !contains(nodes, u) {
			nodes = append(nodes, strings.TrimPrefix(u, https))
		}
	}
	return nodes, others
}

// ForNewLogin is like Nodes, but begins with a node that has responded lately. A new login takes the first cluster that
// responds, and another one may have the address of the first configured node.
func (s State) ForNewLogin(configured []string) (nodes, others []string) {
	nodes, others = s.Nodes(configured)
	i := max(0, slices.IndexFunc(nodes, func(e string) bool { return address(e) == address(s.Preferred) }))
	return slices.Concat(nodes[i:], nodes[:i]), others
}

func contains(endpoints []string, endpoint string) bool {
	return slices.ContainsFunc(endpoints, func(e string) bool { return address(e) == address(endpoint) })
}
