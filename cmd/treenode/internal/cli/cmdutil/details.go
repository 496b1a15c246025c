package cmdutil

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// LoginDetails returns the details of a claim that this user makes, or nil if the login name is unknown.
func LoginDetails() *wire.ConsumerDetails {
	name := os.Getenv("USER") // without cgo, users from LDAP are not found
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	if name == "" {
		return nil
	}
	return &wire.ConsumerDetails{Login: detail(name)}
}

// JobDetails returns the details of a claim that process pid holds for a command.
func JobDetails(pid int, args []string) *wire.ConsumerDetails {
	host, _ := os.Hostname() // it is optional
	d := &wire.ConsumerDetails{Host: detail(host), PID: int64(pid), Command: detail(publicCommand(args))}
	if login := LoginDetails(); login != nil {
		d.Login = login.Login
	}
	return d
}

// publicCommand returns what everybody may see of a command. Arguments can hold secrets, so that is only
// the program's base name, and its first argument if that is an existing file.
func publicCommand(args []string) string {
	if len(args) == 0 {
		return ""
	}
	if path, _ := exec.LookPath(args[0]); path == "" {
		return "" // it may be TOKEN=secret, or a whole command line in quotes
	}
	command := filepath.Base(args[0])
	if len(args) > 1 {
		if info, err := os.Stat(args[1]); err == nil && info.Mode().IsRegular() {
			command += " " + args[1]
		}
	}
	return command
}

// detail makes s valid UTF-8 within the server's limit, so that details never fail a claim.
func detail(s string) string {
	s = strings.ToValidUTF8(s, "?")
	return strings.ToValidUTF8(s[:min(len(s), wire.MaxDetailBytes)], "")
}
