package setupcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/host/sshkey"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
)

// This file is "treenode login --accept", which "treenode login --everywhere" runs on each machine.

type loginPeer = dispatch.Peer[loginRequest, struct{}]

// loginRequest has at most one of Store, Forget and Key. A request with none of them only checks Host.
type loginRequest struct {
	// Host is the UUID of the machine for which the request is meant.
	Host   string       `json:"host"`
	Store  *login.Login `json:"store,omitempty"`
	Forget *login.Login `json:"forget,omitempty"`
	// Key is a public key to authorize for User.
	Key  string `json:"key,omitempty"`
	User string `json:"user,omitempty"`
}

func (o *loginOptions) serve(cmd *cobra.Command) error {
	return dispatch.Serve(cmd.InOrStdin(), cmd.OutOrStdout(), func(req loginRequest) (struct{}, error) {
		return struct{}{}, o.handle(cmd, req)
	})
}

func (o *loginOptions) handle(cmd *cobra.Command, req loginRequest) error {
	switch host := dispatch.ThisHost(); {
	case host == "":
		return errors.New("no agent runs there. Start \"treenode agent\"")
	case host != req.Host:
		return errors.New("ssh reaches another machine by that name. Give it the right HostName in ~/.ssh/config")
	case req.Store != nil:
		return o.store(cmd, *req.Store)
	case req.Forget != nil:
		return forgetHere(*req.Forget)
	case req.Key != "":
		return sshkey.Authorize(req.Key, req.User)
	}
	return nil
}

// loginsTo returns the stored logins that l would replace or hide. It includes all logins with the same CA, because they
// may reach the same nodes by other names.
func loginsTo(l login.Login) ([]login.Login, error) {
	all, err := login.LoadAll()
	return slices.DeleteFunc(all, func(other login.Login) bool {
		sameCA := l.CA != "" && other.CA == l.CA
		return !sameCA && !other.SameCluster(l)
	}), err
}

// store saves a login, unless its user already has a working login. It never replaces another person's login.
func (o *loginOptions) store(cmd *cobra.Command, l login.Login) error {
	stored, err := loginsTo(l)
	if err != nil {
		return err
	}
	for _, old := range stored {
		if who, err := o.verify(cmd, old); err == nil && who.User == l.User && old.SameCluster(l) {
			return nil
		}
		if old.User != l.User {
			return fmt.Errorf("user %q is logged in there. To replace that login, first run \"treenode login --forget\" there", old.User)
		}
	}
	if _, err := o.verify(cmd, l); err != nil {
		return err
	}
	latest, err := login.Load()
	if err == nil {
		known := latest
		known.Endpoints = remote.KnownEndpoints(latest)
		_, err = o.verify(cmd, known)
	}
	staysLatest := err == nil && !sameCluster(latest, l) // commands that use another cluster go on doing so
	if err := saveLogin(l, stored); err != nil || !staysLatest {
		return err
	}
	return latest.Save()
}

// forgetHere removes the keys of a login's user from this account, and that user's login to the same cluster.
func forgetHere(l login.Login) error {
	stored, err := loginsTo(l)
	if err != nil {
		return err
	}
	for _, old := range stored {
		if old.User != l.User || !sameCluster(old, l) {
			continue
		}
		if err := old.Save(); err != nil { // only the latest login can be deleted
			return err
		}
		if err := forget(io.Discard); err != nil {
			return err
		}
	}
	return sshkey.Remove(l.User)
}
