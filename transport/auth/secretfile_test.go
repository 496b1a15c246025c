package auth

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/fstest"
)

// Only the owner may access a secret file, except that root's may be group-readable.
func TestReadPrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte("s"), 0o600); err != nil {
		t.Fatal(err)
	}
	isRoot := os.Getuid() == 0
	for mode, want := range map[os.FileMode]bool{
		0o600: true, 0o400: true, 0o440: isRoot, 0o640: isRoot, 0o660: false, 0o604: false, 0o644: false, 0o650: false,
		0o601: false, 0o602: false, 0o610: false, 0o620: false,
	} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadPrivate(path, 1); (err == nil) != want {
			t.Errorf("mode %04o: %v", mode, err)
		}
	}
	if err := os.Chmod(path, 0o600); err != nil {
		t.Fatal(err)
	}
	if text, err := ReadPrivate(path, 0); err == nil {
		t.Errorf("got %q from a file that is too large, want an error", text)
	}
}

// The exception depends on the file's owner, whoever runs the test.
func TestOnlyRootSharesASecretWithAGroup(t *testing.T) {
	for _, owner := range []syscall.Stat_t{{Uid: 0, Gid: 0}, {Uid: 0, Gid: 990}, {Uid: 1, Gid: 0}, {Uid: 990, Gid: 990}} {
		for shared := range os.FileMode(0o100) {
			info, err := fstest.MapFS{"secret": {Mode: 0o600 | shared, Sys: &owner}}.Stat("secret")
			if err != nil {
				t.Fatal(err)
			}
			want := shared == 0 || (shared == 0o040 && owner.Uid == 0)
			if got := isPrivate(info); got != want {
				t.Errorf("mode %04o, owner %d:%d: got private %t, want %t", info.Mode(), owner.Uid, owner.Gid, got, want)
			}
		}
	}
}

func TestPrivacyRemedyKeepsTheFileReadable(t *testing.T) {
	for _, c := range []struct {
		ownedByRoot bool
		uid         int
		want        string
	}{
		{true, 0, "chmod 0600 secret"},
		{false, 990, "chmod 0600 secret"},
		{true, 990, "chgrp 991 secret && chmod 0640 secret"},
	} {
		if got := privacyRemedy("secret", c.ownedByRoot, c.uid, 991); got != c.want {
			t.Errorf("owned by root: %t, read by user %d: got %q, want %q", c.ownedByRoot, c.uid, got, c.want)
		}
	}
}
