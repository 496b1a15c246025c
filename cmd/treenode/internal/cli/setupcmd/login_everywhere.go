package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/sshkey"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// This file is the caller's side of "treenode login --everywhere". login_accept.go has the other machines' side.

const keyQuestion = "Jobs start while you are away, so ssh needs a key without a passphrase, ~/.ssh/" + sshkey.Name + ".\n" +
	"Anybody who can read that file gets a full shell as you on every machine, even after \"treenode user remove\".\n" +
	"\"treenode login --forget --everywhere\" removes the key. Make it?"

// machineResult is a row of the result.
type machineResult struct {
	Name string `json:"name"`
	// OK is set if submit can use the machine or, with --forget, if the login and the key are gone.
	OK      bool   `json:"ok"`
	Problem string `json:"problem,omitempty"`
}

// visitor visits the machines with the caller's login.
type visitor struct {
	login  login.Login
	client *client.Client
	self   dispatch.Identity
	// key returns the public key. The first call creates the key if necessary.
	key func() (string, error)

	machines []dispatch.Machine
	// problems has the error of each machine that has failed, by its UUID.
	problems map[string]error
	progress io.Writer
}

func (o *loginOptions) runEverywhere(cmd *cobra.Command, format string) error {
	l, err := login.Load()
	if err != nil {
		return err
	}
	l.Endpoints = remote.KnownEndpoints(l) // the other machines may not have learned them
	who, err := o.verify(cmd, l)
	if err != nil {
		return fmt.Errorf("you are logged in as %v, but %w", l, err)
	}
	l.User = cmp.Or(who.User, l.User)
	c, err := l.NewClient(client.WithUserAgent("treenode/" + cmdutil.Version))
	if err != nil {
		return err
	}
	defer c.Close()
	v := &visitor{login: l, client: c, problems: map[string]error{}, progress: cmd.ErrOrStderr()}
	v.key = sync.OnceValues(func() (string, error) { return o.ensureKey(cmd, l.User) })
	ctx, cancel := context.WithTimeout(cmd.Context(), o.timeout)
	defer cancel()
	v.self, err = dispatch.Identify(ctx, c, dispatch.ThisHost(), dispatch.LoginName())
	if err != nil {
		return err
	}
	v.machines, err = dispatch.AllMachines(ctx, c)
	if err != nil {
		return err
	}
	if o.forget {
		err = v.forgetAll(cmd.Context())
	} else {
		err = v.visitAll(cmd.Context(), v.prepare)
	}
	if err != nil {
		return err
	}
	var results []machineResult
	var failed []string
	for _, m := range v.machines {
		result := machineResult{Name: m.Name, OK: true}
		if problem := v.problems[m.UUID]; problem != nil {
			result = machineResult{Name: m.Name, Problem: problem.Error()}
			failed = append(failed, treeview.Printable(m.Name))
		}
		results = append(results, result)
	}
	if err := o.showMachines(cmd, format, results); err != nil || len(failed) == 0 {
		return err
	}
	remedy := "You can repeat it"
	if !v.isLoggedIn() {
		remedy = "Your home is shared, so you are logged out wherever it is used. For a machine with another home, log in and repeat the command"
	}
	return fmt.Errorf("the command has not succeeded for %s. %s", strings.Join(failed, ", "), remedy)
}

// visitAll visits the other machines, and records their problems. It fails only if the context ends.
func (v *visitor) visitAll(ctx context.Context, visit func(context.Context, dispatch.Machine) error) error {
	for _, m := range v.machines {
		if m.UUID == v.self.Host || m.Simulated || ctx.Err() != nil {
			continue
		}
		render.Linef(v.progress, "Connecting to %s.", m.Name)
		if err := visit(ctx, m); err != nil {
			v.problems[m.UUID] = err
		}
	}
	return context.Cause(ctx)
}

// isLoggedIn reports whether the login is still stored here. A machine that shares the home may have removed it.
func (v *visitor) isLoggedIn() bool {
	stored, _ := loginsTo(v.login) // an unreadable login is of no use
	return len(stored) > 0
}

// ensureKey returns the public key. It asks the user before it creates a key.
func (o *loginOptions) ensureKey(cmd *cobra.Command, user string) (string, error) {
	if !o.yes && !sshkey.Exists() {
		prompt := &cobra.Command{}
		prompt.SetIn(cmd.InOrStdin())
		prompt.SetOut(cmd.ErrOrStderr()) // the output may be JSON
		if !session.Offline(prompt, "").Confirm(keyQuestion) {
			return "", errors.New("ssh needs a key without a passphrase. Agree to the question, or give --yes")
		}
	}
	return sshkey.Ensure(cmd.Context(), user)
}

// connectTo connects to a machine, and verifies that ssh has reached the right one before any token is sent. No other
// connection may prompt the user.
func connectTo(ctx context.Context, m dispatch.Machine) (*loginPeer, error) {
	return dispatch.Dial[struct{}](ctx, m.Name, "login", true, loginRequest{Host: m.UUID})
}

// prepare stores the login on m, and authorizes the key there if necessary. It returns nil if jobs from this machine can
// then start on m.
func (v *visitor) prepare(ctx context.Context, m dispatch.Machine) error {
	peer, err := connectTo(ctx, m)
	if err != nil {
		return err
	}
	defer peer.Close()
	if _, err := peer.Call(loginRequest{Host: m.UUID, Store: &v.login}); err != nil {
		return err
	}
	missing, lacksKey := dispatch.Verify(ctx, v.client, v.self, m)
	if lacksKey {
		key, err := v.key()
		if err != nil {
			return err
		}
		if _, err := peer.Call(loginRequest{Host: m.UUID, Key: key, User: v.login.User}); err != nil {
			return err
		}
		missing, lacksKey = dispatch.Verify(ctx, v.client, v.self, m)
	}
	switch {
	case lacksKey:
		return errors.New("sshd refuses the key in ~/.ssh/authorized_keys. Run \"chmod go-w ~ ~/.ssh ~/.ssh/authorized_keys\" there, or ask an administrator whether a key alone may log in")
	case missing != "":
		return errors.New(missing)
	}
	return nil
}

// forgetAll removes the caller's login and keys from all machines. It connects to all of them first, because with a
// shared home the first removal takes away the key for the others.
func (v *visitor) forgetAll(ctx context.Context) error {
	peers := map[string]*loginPeer{}
	err := v.visitAll(ctx, func(ctx context.Context, m dispatch.Machine) error {
		peer, err := connectTo(ctx, m)
		if err == nil {
			peers[m.UUID] = peer
		}
		return err
	})
	if err != nil { // the connections have ended with the context
		return err
	}
	withoutToken := v.login
	withoutToken.Token = ""
	for host, peer := range peers {
		if _, err := peer.Call(loginRequest{Host: host, Forget: &withoutToken}); err != nil {
			v.problems[host] = err
		}
		peer.Close()
	}
	if len(v.problems) > 0 && v.isLoggedIn() {
		v.problems[v.self.Host] = errors.New("the login and the key stay here, so that you can repeat this command")
		return nil
	}
	return forgetHere(v.login)
}

func (o *loginOptions) showMachines(cmd *cobra.Command, format string, results []machineResult) error {
	header := []string{"MACHINE", "SUBMIT CAN USE IT", "PROBLEM"}
	if o.forget {
		header[1] = "LOGGED OUT"
	}
	var rows [][]string
	for _, r := range results {
		row := []string{treeview.Printable(r.Name), "yes", "-"}
		if !r.OK {
			row[1], row[2] = "no", treeview.Printable(r.Problem)
		}
		rows = append(rows, row)
	}
	if format == "wide" {
		format = session.Formats[0]
	}
	list := struct {
		Machines []machineResult `json:"machines"`
	}{results}
	return session.Offline(cmd, format).Show(list, func(out io.Writer) error { return render.Table(out, header, rows) })
}
