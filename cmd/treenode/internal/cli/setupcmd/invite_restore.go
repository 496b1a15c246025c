package setupcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/sealedarchive"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/internal/phrase"
)

// readFiles puts the encryption keys and the archive into the request, if they were given.
func (o *inviteOptions) readFiles(req *setup.InviteRequest) error {
	var keys *atrest.Keys
	if o.keyFile != "" {
		var err error
		if keys, err = atrest.ReadFile(o.keyFile); err != nil {
			return cmdutil.Usagef("--encryption-key-file: %w", err)
		}
		text, err := os.ReadFile(o.keyFile)
		if err != nil {
			return err
		}
		req.EncryptionKeys = string(text)
	}
	if o.restore == "" {
		return nil
	}
	f, err := os.Open(o.restore)
	if err != nil {
		return cmdutil.Usagef("--restore: %w", err)
	}
	defer f.Close() //nolint:errcheck // only read
	content, view, err := sealedarchive.Read(f, keys)
	switch {
	case errors.As(err, new(*atrest.MissingKeyError)):
		return cmdutil.Usagef("%s: %w: pass it with --encryption-key-file", o.restore, err)
	case errors.Is(err, archive.ErrCorrupt):
		return &cmdutil.CodeError{Code: cmdutil.ExitCorrupt, Err: fmt.Errorf("%s: %w", o.restore, err)}
	case err != nil:
		return cmdutil.Usagef("%s: %w", o.restore, err)
	}
	req.Archive = &setup.Archive{Header: content.Header, View: view}
	return nil
}

// adviseRestore prints the commands that bring the rest of the lab back.
func (o *inviteOptions) adviseRestore(stderr io.Writer, c *setup.Cluster, inv *setup.Invitation, original *setup.Archive) {
	render.Linef(stderr, "It restores the cluster as it was on %s. Users and tokens that were removed since then work again, and those added since then are gone.",
		inv.Archive.Time.Format(time.RFC3339))
	render.Linef(stderr, "Once %s has joined, log in:\n  treenode login < %s", inv.Name, phrase.ShellQuote(filepath.Join(o.caDir, setup.RestoreLoginFile)))
	var commands string
	for _, name := range c.MachinesToRestore(inv) {
		flags := o.flags
		if slices.Contains(otherNodes(inv), name) {
			flags += o.keyFlag()
		}
		commands += inviteCommands([]string{name}, flags)
	}
	if commands != "" {
		render.Linef(stderr, "Then invite the other machines. Add --node ADDRESS for a node that has moved, or that the CA directory does not list:%s", commands)
	}
	if o.newCA {
		render.Linef(stderr, "A machine that has the old CA must first run \"sudo treenode leave --force\". Each user needs a new login line, and must then restart their waiting jobs:\n"+
			"  treenode user add NAME --new-token")
		kept := original.KeptAdminTokens(inv)
		if len(kept) > 0 {
			render.Linef(stderr, "These administrators' tokens stay valid, and the lost CA directory may contain one. If somebody else may have it, replace them:")
		}
		for _, t := range kept {
			render.Linef(stderr, "  treenode user add %s --new-token --token-name %s", phrase.ShellQuote(t.User), phrase.ShellQuote(t.Token))
		}
		return
	}
	render.Linef(stderr, "If nodes were added, moved or lost since users logged in, they must run this, with all nodes that are back. Their jobs then follow:\n  treenode login --set-endpoints %s\n"+
		"A user whose token is newer than the archive needs a new login line.", phrase.ShellQuote(inv.Self().API()))
}

// restoredLoginAdvice says how to log in after a restore. It returns "" unless that login is still to be used.
func (o *inviteOptions) restoredLoginAdvice() string {
	path := filepath.Join(o.caDir, setup.RestoreLoginFile)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return "To log in to the restored cluster: treenode login < " + phrase.ShellQuote(path)
}

// keyFlag returns the flag for the key file after a space, or "".
func (o *inviteOptions) keyFlag() string {
	if o.keyFile == "" {
		return ""
	}
	return " --encryption-key-file " + phrase.ShellQuote(o.keyFile)
}
