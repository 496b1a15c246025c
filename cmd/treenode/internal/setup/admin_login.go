package setup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/transport/wire"
)

// AdminLogin returns the first administrator's login. It has a token only after NewCluster or RenewFounding.
func (c *Cluster) AdminLogin() login.Login {
	return login.Login{Endpoints: Endpoints(c.Nodes), CA: c.CA(), User: c.Admin, Token: c.adminToken}
}

// ReplaceAdminLogin writes next to the AdminLoginFile of the default directory, if that file has the token
// old. It is the administrator's only copy once they log in as somebody else.
func ReplaceAdminLogin(old string, next login.Login) error {
	dir, err := DefaultDir()
	if err != nil {
		return err
	}
	c := &Cluster{dir: dir}
	kept, err := c.readAdminLogin()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil || kept.Token != old {
		return err
	}
	return c.writeAdminLogin(next)
}

// UpdateAdminLogin gives the AdminLoginFile, if there is one, the recorded nodes. If the cluster rejects
// its token, it takes that of own, provided that own is the same user's and works.
func (c *Cluster) UpdateAdminLogin(ctx context.Context, own login.Login) error {
	kept, err := c.readAdminLogin()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	next := kept
	next.Endpoints = c.UpdatedEndpoints(kept.Endpoints)
	own.Endpoints = next.Endpoints
	if c.HasResponded() && own.CA == kept.CA && own.User == kept.User && own.Token != kept.Token {
		ctx, cancel := context.WithTimeout(ctx, membersTimeout)
		defer cancel()
		if client.CodeOf(checkLogin(ctx, next)) == wire.CodeUnauthenticated && checkLogin(ctx, own) == nil {
			next.Token = own.Token
		}
	}
	if next.Token == kept.Token && slices.Equal(next.Endpoints, kept.Endpoints) {
		return nil
	}
	return c.writeAdminLogin(next)
}

// UpdatedEndpoints returns the endpoints for a login that has the endpoints old. Unless a leader has
// confirmed the record, the login keeps those that the record has never known, because it may be the newer.
func (c *Cluster) UpdatedEndpoints(old []string) []string {
	next := Endpoints(c.Nodes)
	for _, e := range old {
		if !c.confirmed && !slices.Contains(next, e) && !slices.Contains(c.opened, e) {
			next = append(next, e)
		}
	}
	return next
}

func (c *Cluster) readAdminLogin() (login.Login, error) { return c.readLogin(AdminLoginFile) }

func (c *Cluster) writeAdminLogin(l login.Login) error { return c.writeLogin(AdminLoginFile, l) }

func (c *Cluster) readLogin(name string) (login.Login, error) {
	text, err := os.ReadFile(filepath.Join(c.dir, name))
	if err != nil {
		return login.Login{}, err
	}
	return login.Parse(string(text))
}

func (c *Cluster) writeLogin(name string, l login.Login) error {
	line, err := l.Line()
	if err != nil {
		return err
	}
	return c.write(name, []byte(line+"\n"))
}
