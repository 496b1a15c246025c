package login

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const testToken = "tn_0123456789abcdef_secret"

// testLogin returns a login for a TLS server that runs handler.
func testLogin(t testing.TB, handler http.HandlerFunc) Login {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: server.Certificate().Raw})
	return Login{Endpoints: []string{server.Listener.Addr().String()}, CA: string(ca), User: "ann", Token: testToken}
}

func mustLine(t testing.TB, l Login) string {
	line, err := l.Line()
	if err != nil {
		t.Fatal(err)
	}
	return line
}

func wrap(line string, width int, separator string) string {
	var parts []string
	for ; len(line) > width; line = line[width:] {
		parts = append(parts, line[:width])
	}
	return strings.Join(append(parts, line), separator)
}

func TestParseUndoesWrapping(t *testing.T) {
	want := testLogin(t, nil)
	line := mustLine(t, want)
	for name, text := range map[string]string{
		"plain":            line,
		"wrapped":          wrap(line, 72, "\r\n"),
		"narrow":           wrap(line, 7, "\n  "),
		"quoted":           "> > " + wrap(line, 60, "\n> > "),
		"quoted-printable": wrap(line, 75, "=\r\n"),
		"zero-width":       wrap(line, 30, "\u200b"),
		"UTF-16":           "\xff\xfe" + wrap(line+"\r\n", 1, "\x00") + "\x00",
		"after a name":     "The file treenode-login-ann.txt, or treenode-login-2.txt, has this line.\n" + line,
		"after a part":     line[:80] + "...\nSorry, again: " + line,
		"escaped":          strings.ReplaceAll(wrap(line, 60, "=20\r\n"), ".", "=2E"),
		"HTML":             "<p>&gt; " + wrap(line, 60, "<br>\n&gt;&nbsp;") + "</p>",
		"in a mail":        "Hi Ann. Paste this:\n\n`" + line + "`\n\nBye.\n",
	} {
		if got, err := Parse(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestParseRejectsTruncationAndChanges(t *testing.T) {
	line := mustLine(t, testLogin(t, nil))
	for n := len(linePrefix); n < len(line); n++ {
		if _, err := Parse(line[:n]); !errors.Is(err, ErrTruncated) {
			t.Fatalf("first %d bytes: %v", n, err)
		}
	}
	for text, want := range map[string]error{
		"":                            ErrNoLine,
		testToken:                     ErrNoLine,
		line[72:]:                     ErrNoLine,
		line[:72] + line[144:]:        ErrCorrupt,
		line[:72] + "!" + line[73:]:   ErrCorrupt,
		line[:len(line)-1] + "z more": ErrCorrupt,
	} {
		if _, err := Parse(text); !errors.Is(err, want) {
			t.Errorf("%.20q: got %v, want %v", text, err, want)
		}
	}
}

// During a rotation, a login has several CAs.
func TestLoginTrustsExactlyItsCAs(t *testing.T) {
	l := Login{Endpoints: []string{"127.0.0.1:1"}, User: "ann", Token: testToken}
	want := x509.NewCertPool()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for serial := range int64(3) {
		template := &x509.Certificate{SerialNumber: big.NewInt(serial + 1), IsCA: true, BasicConstraintsValid: true}
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		l.CA += string(pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: der}))
	}
	want.AppendCertsFromPEM([]byte(l.CA))
	parsed, err := Parse(mustLine(t, l))
	if err != nil {
		t.Fatal(err)
	}
	for name, l := range map[string]Login{"the login": l, "its parsed line": parsed} {
		config, err := l.TLSConfig()
		if err != nil {
			t.Fatal(err)
		}
		if !config.RootCAs.Equal(want) {
			t.Errorf("%s trusts other CAs, want exactly its three", name)
		}
	}
}

func TestLineOmitsKeysInCAFile(t *testing.T) {
	l := testLogin(t, nil)
	want := mustLine(t, l)
	l.CA += string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("secret")}))
	if mustLine(t, l) != want {
		t.Error("the key changed the line")
	}
	if strings.Contains(fmt.Sprintf("%v %+v", l, l), testToken) {
		t.Error("formatting shows the token")
	}
}

func TestStoredLogin(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	if _, err := NewClient(); !errors.Is(err, ErrNotLoggedIn) {
		t.Fatalf("before Save: %v", err)
	}
	tokens := make(chan string, 1)
	l := testLogin(t, func(w http.ResponseWriter, r *http.Request) {
		tokens <- r.Header.Get("X-Auth-Token")
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, "{}")
	})
	if err := l.Save(); err != nil {
		t.Fatal(err)
	}
	c, err := NewClient()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.JoinTokens(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := <-tokens; got != testToken {
		t.Errorf("the server got token %q", got)
	}

	path, _ := Path()
	for _, mode := range []os.FileMode{0o640, 0o620, 0o604, 0o602} {
		os.Chmod(path, mode)
		if _, err := Load(); err == nil || !strings.Contains(err.Error(), "chmod 600") {
			t.Errorf("mode %04o: got %v, want the advice to run chmod 600", mode, err)
		}
	}
	if err := Forget(); err != nil {
		t.Fatal(err)
	}
	if err := Forget(); !errors.Is(err, ErrNotLoggedIn) {
		t.Errorf("second Forget: %v", err)
	}
}

func TestStoredLoginSavedByAnEditor(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	path, _ := Path()
	os.MkdirAll(filepath.Dir(path), 0o700)
	const text = `{"endpoints": ["a:1"], "token": "t"}`
	for _, saved := range []string{text, "\ufeff" + text, "\xff\xfe" + wrap(text, 1, "\x00") + "\x00", "\xfe\xff\x00" + wrap(text, 1, "\x00")} {
		os.WriteFile(path, []byte(saved), 0o600)
		if l, err := Load(); err != nil || l.Token != "t" {
			t.Errorf("%.8q: got %v, %v; want the token t", saved, l, err)
		}
	}
}

func TestLoginsToSeveralClusters(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	at := func(endpoint, token string) Login { return Login{Endpoints: []string{endpoint}, Token: token} }
	for i, step := range []struct {
		do   func() error
		want string
	}{
		{at("a:1", "a1").Save, "a1"},
		{at("b:1", "b1").Save, "b1 a1"},
		{at("b:1", "b2").Save, "b2 a1"},
		{func() error { return at("moved:1", "a2").Replace(at("a:1", "")) }, "b2 a2"},
		{at("moved:1", "a3").Save, "a3 b2"},
		{Forget, "b2"},
		{Login{Endpoints: []string{"b:1"}, CA: selfSigned(t, ""), Token: "other-ca"}.Save, "other-ca b2"},
		{Forget, "b2"},
		{ForgetOthers, ""},
	} {
		err := step.do()
		all, loadErr := LoadAll()
		var tokens []string
		for _, l := range all {
			tokens = append(tokens, l.Token)
		}
		if got := strings.Join(tokens, " "); err != nil || loadErr != nil || got != step.want {
			t.Fatalf("step %d: got %q, %v, %v; want %q", i, got, err, loadErr, step.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(mustLine(f, Login{Endpoints: []string{"a:1", "b:1"}, User: "ann", Token: testToken}))
	f.Fuzz(func(t *testing.T, text string) {
		l, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(mustLine(t, l)); err != nil || !reflect.DeepEqual(again, l) {
			t.Errorf("round trip of %v: %v, %v", l, again, err)
		}
	})
}
