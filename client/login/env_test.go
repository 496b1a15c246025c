package login

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConnectSettings(t *testing.T) {
	dir := t.TempDir()
	empty, text := filepath.Join(dir, "empty"), filepath.Join(dir, "text")
	for path, content := range map[string]string{empty: "\n", text: "secret\n"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ endpoints, token, tokenFile, ca, want string }{
		{endpoints: "127.0.0.1:1, 127.0.0.1:2", tokenFile: text, want: "http://127.0.0.1:1 http://127.0.0.1:2"},
		{token: "secret", want: "not logged in"},
		{endpoints: "127.0.0.1:1", token: "secret", tokenFile: text, want: "only one"},
		{endpoints: "127.0.0.1:1", tokenFile: empty, want: "is empty"},
		{endpoints: "127.0.0.1:1", ca: empty, want: "is empty"},
		{endpoints: "127.0.0.1:1", ca: text, want: "no PEM certificate"},
	} {
		t.Setenv("XDG_CONFIG_HOME", dir)
		t.Setenv("TREENODE_ENDPOINTS", test.endpoints)
		t.Setenv("TREENODE_TOKEN", test.token)
		t.Setenv("TREENODE_TOKEN_FILE", test.tokenFile)
		t.Setenv("TREENODE_CACERT", test.ca)
		var got string
		if c, err := Connect(nil); err != nil {
			got = err.Error()
		} else {
			got = strings.Join(c.Endpoints(), " ")
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
