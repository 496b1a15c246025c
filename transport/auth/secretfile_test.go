package auth

import (
	"os"
	"path/filepath"
	"testing"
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
