package secret

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/usertoken"
)

func TestRedact(t *testing.T) {
	const key = "MDEyMzQ1Njc4OWFiY2Rl/mdoaWprbG1ub3BxcnN0dXY="
	for _, c := range []struct {
		text, want string
		isToken    bool
	}{
		{usertoken.New(), Mask, true},
		{"tn_4fzk2l7q5m3a_" + strings.Repeat("b7", 13), Mask, true},
		{"tnj-0123456789abcdef-" + strings.Repeat("0f", 32), Mask, true},
		{"treenode-login-1." + strings.Repeat("aB_-", 30) + ".0123abcd", Mask, true},
		{"gAAAAAB" + strings.Repeat("x-Y_", 44), Mask, true},
		{"tn_ci_" + strings.Repeat("Z9", 10), Mask, false},
		{key, Mask, false},
		{"may:" + key + ",april:" + key, "may:" + Mask + ",april:" + Mask, false},
		{"-----BEGIN EC PRIVATE KEY-----\nMHcCAQEE\n-----END EC PRIVATE KEY-----", Mask, false},
		{"https://hooks.slack.com/services/T0000/B0000/" + strings.Repeat("x", 24), "https://hooks.slack.com/services/" + Mask, false},
		{"https://discord.com/api/webhooks/123/" + strings.Repeat("x", 68), "https://discord.com/api/webhooks/123/" + Mask, false},
	} {
		text, want := "open "+c.text+": no such file", "open "+c.want+": no such file"
		if got := Redact(text); got != want {
			t.Errorf("Redact(%q) = %q, want %q", text, got, want)
		}
		if got := HasToken(text); got != c.isToken {
			t.Errorf("HasToken(%q) = %t, want %t", text, got, c.isToken)
		}
	}
}

func TestOtherTextIsKept(t *testing.T) {
	for _, text := range []string{
		"tn_nashville_gpu_training_node_0001", "tnu_tokens.yaml", "a token must have the form tn_ID_SECRET", "join token 0123456789abcdef",
		"paste the line starting with treenode-login-1 that was printed", "digest " + strings.Repeat("0f", 32),
		"/home/ann/experiments/resnet/runs/largebatchs=128/out", "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----",
	} {
		if got := Redact(text); got != text || HasToken(text) {
			t.Errorf("%q: got %q and HasToken %t, want no change and false", text, got, HasToken(text))
		}
	}
}

func TestRedactErrorKeepsCause(t *testing.T) {
	err := RedactError(&fs.PathError{Op: "open", Path: usertoken.New(), Err: fs.ErrNotExist})
	if want := "open " + Mask + ": file does not exist"; err.Error() != want || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got the error %q, want %q, which matches fs.ErrNotExist", err, want)
	}
}
