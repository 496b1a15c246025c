package dispatch

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
)

// This file checks machines for "treenode login --everywhere", and lets the waiter know of the result.

// AllMachines returns the cluster's machines, sorted by name.
func AllMachines(ctx context.Context, c *client.Client) ([]Machine, error) {
	machines, err := listMachines(ctx, c, "")
	if err != nil {
		return nil, err
	}
	return machines, markSimulated(ctx, c, machines)
}

// Verify logs in to another machine as a waiter does. It returns what keeps all jobs from starting there, or "", and
// whether the cause is a missing key. After a success, waiting and new jobs try the machine again, however often it has
// refused their logins.
func Verify(ctx context.Context, c *client.Client, self Identity, m Machine) (missing string, lacksKey bool) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	f := &Fleet{Hosts: NewHosts(""), Client: c, Self: self, Job: &order.Job{Env: Convert[[]byte](Portable(os.Environ()))}}
	conn, _, p := f.reach(ctx, &machine{Machine: m})
	if p != nil {
		return p.Text, p.lacksKey
	}
	conn.close()
	if path := verifiedFile(m.Name); path != "" && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = os.WriteFile(path, []byte(time.Now().Format(time.RFC3339Nano)), 0o600) // without the file, jobs merely try later
	}
	return "", false
}

// verifiedFile returns the file with the time of Verify's latest success for a machine, or "".
func verifiedFile(name string) string {
	home, err := os.UserHomeDir() // unlike XDG_CACHE_HOME, it is the same for a shell and the waiter
	if err != nil || !hostName.MatchString(name) {
		return ""
	}
	return filepath.Join(home, ".cache", "treenode", "verified", name)
}

// verifiedSince reports whether Verify has succeeded for the machine after a finding.
func (h *host) verifiedSince(f finding) bool {
	text, _ := os.ReadFile(verifiedFile(h.name)) // after an error, Parse fails
	at, err := time.Parse(time.RFC3339Nano, string(text))
	return err == nil && at.After(f.At) && !at.After(time.Now())
}
