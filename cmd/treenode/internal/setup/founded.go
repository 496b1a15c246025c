package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

// The founding credentials are the tokens of "treenode init". A cluster that has run may have replaced any
// of them, and one that a reinstalled machine founds would accept them again. So the record drops them at
// the first sign that the cluster has run, and its invitations then found nothing. So does each node's
// machine; see forgetFounding.

// hasRun reports whether anything on this computer shows that the cluster has run. tokens are those of the
// logins to it, and may be empty.
func (c *Cluster) hasRun(tokens ...string) bool {
	for _, m := range c.Machines {
		if m.MemberOf != "" {
			return true
		}
	}
	for _, token := range tokens {
		if token != "" && !c.isFoundingToken(token) { // only a running cluster issues other tokens
			return true
		}
	}
	dir, err := DefaultDir()
	return err == nil && exists(foundedMarker(dir, c.CA()))
}

func (c *Cluster) isFoundingToken(token string) bool {
	return slices.ContainsFunc(c.Founding, func(f founding.Credential) bool { return f.TokenHash == usertoken.Hash(token) })
}

// foundedMarker returns the file that MarkFounded writes. It lies beside the default CA directory, so that
// it applies to every copy on this computer.
func foundedMarker(defaultDir, ca string) string {
	return filepath.Join(filepath.Dir(defaultDir), "founded-"+checksum([]byte(strings.Join(strings.Fields(ca), "")))[:16])
}

// NoticeFounded is a cheap form of MarkFounded, for every command that a cluster has answered. It takes no lock.
func NoticeFounded(ca string) {
	dir, err := DefaultDir()
	if err != nil || ca == "" {
		return
	}
	if marker := foundedMarker(dir, ca); !exists(marker) && founding.HasInitAuthority(ca) {
		_ = os.WriteFile(marker, nil, 0o600) // a command that only reads must work in a read-only home
	}
}

// MarkFounded records that the cluster of an API CA has run. Call it after a login, or a change of the cluster's users.
// It does nothing for a CA that "treenode init" has not made.
func MarkFounded(ca string) error {
	dir, err := DefaultDir()
	if err != nil || !founding.HasInitAuthority(ca) {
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
	return c.MarkFounded()
}

// MarkFounded records in the directory, and for its copies on this computer, that the cluster has run.
func (c *Cluster) MarkFounded() error {
	NoticeFounded(c.CA())
	c.Founding = nil
	return c.Save()
}

// forgetFounding removes the founding credentials from this machine, and the options with which its node
// would found a cluster. Call it once the cluster has stored its users. A member ignores those options, so
// the node needs no restart. The invitation changes last, so that an interrupted call is repeated.
func (l Layout) forgetFounding() error {
	inv, err := l.installedInvitation()
	if err != nil || !inv.Founds() {
		return err
	}
	err = removeSettings(l.nodeOptions(), expectKey, foundingKey)
	if err == nil {
		err = os.RemoveAll(l.nodeFile(foundingFile))
	}
	if err == nil {
		inv.Node.Founding = nil
		err = file{l.invitation(), inv.Encode(), 0o600, noGroup}.place()
	}
	if err != nil {
		return fmt.Errorf("the cluster is running, but the node would found it again with its first tokens if it lost its data: %w", err)
	}
	return nil
}

// forgetUsedFounding calls forgetFounding if the cluster can judge a token, and so has stored its users.
func (in *Installation) forgetUsedFounding(ctx context.Context) error {
	inv := in.previous
	if inv == nil || !inv.Founds() {
		return nil
	}
	redial.Prepare(ctx, inv.agentLogin().Endpoints...)
	ctx, cancel := context.WithTimeout(ctx, optionalCallTimeout)
	defer cancel()
	err := checkLogin(ctx, inv.agentLogin())
	if err != nil && client.CodeOf(err) != wire.CodeUnauthenticated {
		return nil // left to the next join or upgrade
	}
	return in.forgetFounding()
}
