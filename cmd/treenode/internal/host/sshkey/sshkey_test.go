package sshkey

import (
	"errors"
	"os"
	"slices"
	"testing"
)

func newHome(t *testing.T, files map[string]string) {
	t.Helper()
	t.Setenv("HOME", t.TempDir())
	err := os.Mkdir(pathOf(""), 0o700)
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(pathOf(name), []byte(text), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestOtherKeysStayAuthorized(t *testing.T) {
	const own, bobs = "# ssh-ed25519 AAAA\nssh-rsa CCCC laptop", "restrict ssh-ed25519 BBBB treenode-login:bob\n"
	newHome(t, map[string]string{"linked": own, Name: "", Name + ".pub": "ssh-ed25519 BBBB treenode-login:bob\n"})
	expect := func(err error, want string) {
		t.Helper()
		if got, _ := os.ReadFile(pathOf("linked")); err != nil || string(got) != want {
			t.Fatalf("got %q and %v, want %q", got, err, want)
		}
	}
	expect(os.Symlink("linked", pathOf(authorizedKeys)), own)
	expect(Authorize("ssh-ed25519 BBBB", "bob"), own+"\n"+bobs)
	for range 2 {
		expect(Authorize("ssh-ed25519 AAAA", "ann\nlee"), own+"\n"+bobs+"restrict ssh-ed25519 AAAA treenode-login:ann%0Alee\n")
	}
	if Authorize("ssh-ed25519 DDDD\nssh-rsa EEEE", "ann") == nil {
		t.Error("got no error for a key of two lines, want one")
	}
	expect(Remove("ann\nlee"), own+"\n"+bobs)
	if !Exists() {
		t.Error("got no key after Ann's were removed, want Bob's")
	}
}

func TestOptionsNameDefaultKeys(t *testing.T) {
	newHome(t, map[string]string{"id_rsa": ""})
	if got := Options(); got != nil {
		t.Errorf("without the key: got %q, want no options", got)
	}
	newHome(t, map[string]string{"id_rsa": "", Name: ""})
	if got, want := Options(), []string{"-i", pathOf(Name), "-i", pathOf("id_rsa")}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRemoveRevokesEveryKeyOfOneUser(t *testing.T) {
	const anns = "restrict ssh-ed25519 AAAA treenode-login:ann\n"
	const others = "restrict ssh-ed25519 BBBB treenode-login:anna\nssh-rsa CCCC ann\nssh-rsa DDDD old-treenode-login:ann\n"
	newHome(t, map[string]string{authorizedKeys: anns + others + "restrict ssh-ed25519 EEEE treenode-login:ann", Name: "", Name + ".pub": anns, "id_rsa": ""})
	if err := Remove("ann"); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(pathOf(authorizedKeys)); string(got) != others {
		t.Errorf("got the authorized keys %q, want %q", got, others)
	}
	for name, want := range map[string]bool{Name: false, Name + ".pub": false, "id_rsa": true} {
		if got := exists(name); got != want {
			t.Errorf("%s exists: got %t, want %t", name, got, want)
		}
	}
}

func TestAuthorizeAcceptsOnlyABareKey(t *testing.T) {
	newHome(t, nil)
	for _, key := range []string{"", "pty ssh-ed25519 AAAA", "ssh-ed25519 AAAA comment", "ssh-ed25519 AAAA\n", "\nssh-ed25519 AAAA"} {
		if err := Authorize(key, "ann"); err == nil || exists(authorizedKeys) {
			t.Errorf("%q: got the error %v and a file: %t, want an error and no file", key, err, exists(authorizedKeys))
		}
	}
}
