package submit

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// checksums returns what orders keep of secret settings. Stored orders have these checksums, so they must never change.
func checksums(settings string) map[string]string {
	secrets := waiter.ValuesOf(strings.Fields(settings))
	for name, value := range secrets {
		secrets[name] = fmt.Sprintf("%.2x", sha256.Sum256([]byte(name+"="+value)))
		if strings.Contains(name, "PASSWORD") {
			secrets[name] = ""
		}
	}
	return secrets
}

func TestRetryEnvironment(t *testing.T) {
	const url = "URL=postgres://ann:db/runs" // the checksum lacks the password and its @
	const token = "HF_TOKEN=0123456789abcdef"
	for name, c := range map[string]struct {
		// values and secrets are the job's. sibling has the secrets of another job of its name, unless it is empty.
		values, secrets, sibling, present, flag string
		want, wantError                         string
	}{
		"own values":          {values: "LR=1 PATH=/venv", present: "LR=2 DEBUG=1 PATH=/bin", want: "LR=1 PATH=/venv"},
		"--env":               {values: "LR=1 A=1 B=1", secrets: "X_KEY=a", present: "LR=2 A=2 C=2", flag: "LR B C X_KEY", want: "LR=2 A=1 C=2"},
		"new login":           {secrets: "STARSHIP_SESSION_KEY=a KITTY_PUBLIC_KEY=a TREENODE_GPUS=1", present: "STARSHIP_SESSION_KEY=b", want: "STARSHIP_SESSION_KEY=b"},
		"renewed credentials": {secrets: "HF_TOKEN=a PGPASSWORD=a", present: token + " PGPASSWORD=b", want: token + " PGPASSWORD=b"},
		"added credential":    {present: token + " SORT_KEY=loss URL=postgres://ann:x@db", want: token},
		"missing credential":  {secrets: "HF_TOKEN=a PGPASSWORD=a", wantError: `lacks "HF_TOKEN", "PGPASSWORD"`},
		"own key of a loop":   {secrets: "API_KEY=a", sibling: "API_KEY=b", present: "API_KEY=a", want: "API_KEY=a"},
		"another job's key":   {secrets: "HF_TOKEN=a", sibling: token, present: token, wantError: `another value of "HF_TOKEN"`},
		"word of a model":     {secrets: "TRIGGER_TOKEN=<cat>", present: "TRIGGER_TOKEN=<dog>", wantError: `another value of "TRIGGER_TOKEN"`},
		"added word":          {present: "TRIGGER_TOKEN=<dog>"},
		"another setting":     {secrets: "SORT_KEY=loss", present: "SORT_KEY=time", wantError: `another value of "SORT_KEY"`},
		"another cloud":       {secrets: "OS_CLOUD=test", present: "OS_CLOUD=real", wantError: "--env OS_CLOUD"},
		"renewed URL":         {secrets: url, present: "URL=postgres://ann:new@db/runs", want: "URL=postgres://ann:new@db/runs"},
		"another database":    {secrets: url, present: "URL=postgres://ann:new@db/real", wantError: `another value of "URL"`},
	} {
		orders := []*waiter.Order{{Environment: &waiter.Environment{Secrets: checksums(c.secrets)}}}
		if c.sibling != "" {
			orders = append(orders, &waiter.Order{Environment: &waiter.Environment{Secrets: checksums(c.sibling)}})
		}
		own := &waiter.Variables{Values: waiter.ValuesOf(strings.Fields(c.values)), Secrets: checksums(c.secrets)}
		got, err := newRestorer(strings.Fields(c.present), strings.Fields(c.flag), orders).restore(orders[0], own)
		if (err != nil) != (c.wantError != "") || !strings.Contains(fmt.Sprint(err), c.wantError) || !maps.Equal(got, waiter.ValuesOf(strings.Fields(c.want))) {
			t.Errorf("%s: got %q and the error %v, want %q and the error %q", name, got, err, c.want, c.wantError)
		}
	}
}

func TestRetryIsRefusedIfTheVariablesAreUnknown(t *testing.T) {
	if _, err := newRestorer(nil, nil, nil).restore(new(waiter.Order), nil); err == nil || !strings.Contains(err.Error(), "--env ALL") {
		t.Errorf("got the error %v, want one that names --env ALL", err)
	}
}

// The order has the password of DB_PASS, and only a checksum of MAX_TOKENS.
func TestOrderOfAnEarlierReleaseIsRetried(t *testing.T) {
	o := waiter.OrdersIn("../waiter/testdata/format-2").Find(&wire.Job{ID: "fad684f9", Log: "log"})
	if o == nil {
		t.Fatal("got no order, want the ended one")
	}
	restore := func(present string) (map[string]string, error) {
		return newRestorer(strings.Fields(present), nil, []*waiter.Order{o}).restore(o, new(waiter.VariableReader).Read(o))
	}
	got, err := restore("MAX_TOKENS=128 HF_TOKEN=0123456789abcdef PGPASSWORD=new LR=1")
	for name, want := range waiter.ValuesOf(strings.Fields("MAX_TOKENS=128 HF_TOKEN=0123456789abcdef PGPASSWORD=new LR=0.003 DB_PASS=first")) {
		if err != nil || got[name] != want {
			t.Errorf("%s: got %q and the error %v, want %q", name, got[name], err, want)
		}
	}
	if _, err := restore("MAX_TOKENS=512 HF_TOKEN=0123456789abcdef PGPASSWORD=new"); err == nil {
		t.Error("got no error for another value of MAX_TOKENS, want one")
	}
}
