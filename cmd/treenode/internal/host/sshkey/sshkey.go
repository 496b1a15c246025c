package sshkey

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/treenode/treenode/internal/atomicfile"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// Name is the name of the private key's file in ~/.ssh.
const Name = "treenode_ed25519"

const authorizedKeys = "authorized_keys"

// defaultNames are the keys that ssh tries unless it is given one.
var defaultNames = []string{"id_rsa", "id_ecdsa", "id_ecdsa_sk", "id_ed25519", "id_ed25519_sk", "id_xmss", "id_dsa"}

// publicKey matches a public key without options and comment.
var publicKey = lazyregexp.New(`^[a-z0-9-]+ [A-Za-z0-9+/=]+$`)

// pathOf returns the path of a file in ~/.ssh.
func pathOf(name string) string { return filepath.Join("/", os.Getenv("HOME"), ".ssh", name) }

func exists(name string) bool {
	_, err := os.Stat(pathOf(name))
	return err == nil
}

func comment(user string) string { return "treenode-login:" + url.PathEscape(user) }

func hasComment(line []byte, user string) bool {
	return bytes.HasSuffix(bytes.TrimSpace(line), []byte(" "+comment(user)))
}

// Exists reports whether this machine has the key.
func Exists() bool { return exists(Name) }

// Options returns the options with which ssh tries the key, if there is one, and still tries the default keys.
func Options() []string {
	if !Exists() {
		return nil
	}
	options := []string{"-i", pathOf(Name)}
	for _, name := range defaultNames {
		if exists(name) {
			options = append(options, "-i", pathOf(name))
		}
	}
	return options
}

// Ensure makes the key for a treenode user unless it exists, and returns its public part.
func Ensure(ctx context.Context, user string) (string, error) {
	if !Exists() {
		if err := os.MkdirAll(pathOf(""), 0o700); err != nil {
			return "", err
		}
		if _, err := keygen(ctx, "-q", "-t", "ed25519", "-N", "", "-C", comment(user)); err != nil {
			return "", err
		}
	}
	out, err := keygen(ctx, "-y", "-P", "")
	fields := strings.Fields(out)
	return strings.Join(fields[:min(2, len(fields))], " "), err
}

func keygen(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "ssh-keygen", append(args, "-f", pathOf(Name))...) //nolint:gosec // no shell reads the arguments
	cmd.Env = WithoutLoaderVariables(os.Environ())
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", fmt.Errorf("ssh-keygen failed: %s", bytes.TrimSpace(exit.Stderr))
	}
	return string(out), err
}

// Authorize lets a public key from Ensure log in to this account, without a terminal or forwarding. It changes no other line,
// and adds none if the key is already listed.
func Authorize(key, user string) error {
	if !publicKey.MatchString(key) {
		return fmt.Errorf("%q is not a public key", key)
	}
	if err := os.MkdirAll(pathOf(""), 0o700); err != nil {
		return err
	}
	text, err := os.ReadFile(pathOf(authorizedKeys))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, key) && !strings.HasPrefix(strings.TrimSpace(line), "#") {
			return nil
		}
	}
	line := fmt.Sprintf("restrict %s %s\n", key, comment(user))
	if len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
		line = "\n" + line
	}
	file, err := os.OpenFile(pathOf(authorizedKeys), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(line)
	return errors.Join(err, file.Close())
}

// Remove undoes all that Authorize and Ensure have done for a treenode user in this account.
func Remove(user string) error {
	if err := revoke(user); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if public, err := os.ReadFile(pathOf(Name + ".pub")); err == nil && !hasComment(public, user) {
		return nil // the key belongs to another person who uses this account
	}
	for _, name := range []string{Name, Name + ".pub"} {
		if err := os.Remove(pathOf(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// revoke removes a user's lines. It replaces the file atomically, so that a full disk locks nobody out.
func revoke(user string) error {
	path, err := filepath.EvalSymlinks(pathOf(authorizedKeys))
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var kept []byte
	for line := range bytes.Lines(text) {
		if !hasComment(line, user) {
			kept = append(kept, line...)
		}
	}
	if len(kept) == len(text) {
		return nil
	}
	return atomicfile.Replace(path, kept)
}
