package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"syscall"
)

// Invoker is the user who started the program, also through sudo.
type Invoker struct {
	// Name is the user's login name, or "" if it is unknown.
	Name string
	sudo *account
}

// FindInvoker returns the invoking user. Under sudo, it points $XDG_CONFIG_HOME at that
// user's configuration directory, so that the user's later commands find the login.
func FindInvoker(ctx context.Context) (Invoker, error) {
	uid := os.Getenv("SUDO_UID")
	if runtime.GOOS != "linux" || os.Geteuid() != 0 || uid == "" || uid == "0" {
		if u, err := user.Current(); err == nil {
			return Invoker{Name: u.Username}, nil
		}
		return Invoker{Name: os.Getenv("USER")}, nil
	}
	a, err := lookupAccount(ctx, uid)
	if err != nil {
		return Invoker{}, fmt.Errorf("the user who ran sudo is unknown: %w", err)
	}
	if !filepath.IsAbs(os.Getenv("XDG_CONFIG_HOME")) {
		err = os.Setenv("XDG_CONFIG_HOME", filepath.Join(a.home, ".config"))
	}
	return Invoker{Name: a.name, sudo: &a}, err
}

// Do runs f with the invoker's user and group as the effective IDs of the whole process.
// Files that f creates belong to the user, also in a home directory on NFS.
func (u Invoker) Do(f func() error) (err error) {
	if u.sudo == nil {
		return f()
	}
	gid := os.Getegid()
	if err = errors.Join(syscall.Setegid(u.sudo.gid), syscall.Seteuid(u.sudo.uid)); err == nil {
		err = f()
	}
	if restore := errors.Join(syscall.Seteuid(0), syscall.Setegid(gid)); restore != nil {
		return errors.Join(err, restore)
	}
	return err
}
