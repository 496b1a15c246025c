package setup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/usertoken"
)

// The founding credentials are the tokens of "treenode init". A cluster that has run may have replaced any
// of them, and one that a reinstalled machine founds would accept them again. So the record drops them at
// the first sign that the cluster has run, and its invitations then found nothing.

// hasRun reports whether anything on this computer shows that the cluster has run. tokens are those of the
// logins to it, and may be empty.
func (c *Cluster) hasRun(tokens ...string) bool {
	for _, m := range c.Machines {
		if m.MemberOf != "" {
			return true
		}
	}
	for _, token := range tokens {
		isFounding := slices.ContainsFunc(c.Founding, func(f founding.Credential) bool { return f.TokenHash == usertoken.Hash(token) })
		if token != "" && !isFounding { // only a running cluster issues other tokens
			return true
		}
	}
	dir, err := DefaultDir()
	return err == nil && exists(foundedMarker(dir, c.CA()))
}

// foundedMarker returns the file that MarkFounded writes. It lies beside the default CA directory, so that
// it applies to every copy on this computer.
func foundedMarker(defaultDir, ca string) string {
	return filepath.Join(filepath.Dir(defaultDir), "founded-"+checksum([]byte(strings.Join(strings.Fields(ca), "")))[:16])
}

// NoticeFounded is a cheap form of MarkFounded, for every command that a cluster has answered. It takes no
// lock, and does nothing on a computer without the default CA directory.
func NoticeFounded(ca string) {
	dir, err := DefaultDir()
	if err != nil || ca == "" || !exists(filepath.Join(dir, clusterFile)) {
		return
	}
	if marker := foundedMarker(dir, ca); !exists(marker) {
		_ = os.WriteFile(marker, nil, 0o600) // a command that only reads must work in a read-only home
	}
}

// MarkFounded records that the cluster of an API CA has run. Call it after a change of the cluster's users.
// It does nothing for a CA that "treenode init" has not made.
func MarkFounded(ca string) error {
	all, parseErr := input.Certificates("ca", []byte(ca))
	dir, dirErr := DefaultDir()
	if parseErr != nil || dirErr != nil || !founding.IsInitAuthority(all[0].Subject.CommonName) {
		return nil //nolint:nilerr // no CA directory of that cluster can be meant
	}
	marker := file{foundedMarker(dir, ca), nil, 0o600, noGroup}
	if err := os.MkdirAll(filepath.Dir(marker.path), 0o700); err != nil {
		return err
	}
	if err := marker.place(); err != nil {
		return err
	}
	// The record gets the news too, because it may be copied to another computer.
	c, err := OpenCluster(dir)
	if errors.Is(err, ErrNoCluster) {
		return nil
	}
	if err != nil {
		return err
	}
	defer c.Close()
	if len(c.Founding) == 0 || !c.hasRun() {
		return nil
	}
	c.Founding = nil
	return c.Save()
}
