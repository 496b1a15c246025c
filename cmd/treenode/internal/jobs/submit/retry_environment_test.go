package submit

import (
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

func TestRetryEnvironment(t *testing.T) {
	order := func(id, name, env string) *waiter.Order {
		o := &waiter.Order{Environment: &waiter.Environment{File: env}}
		o.Job.ID, o.Request.Name = id, name
		return o
	}
	read := func(_ *waiter.Order, e *waiter.Environment) waiter.Variables {
		if e == nil {
			return nil
		}
		return waiter.VariablesOf(strings.Fields(e.File))
	}
	released := order("released", "lr", "")
	released.Environment, released.Variables = nil, []string{"DATA", "OLD", "TREENODE_EACH_N"}
	old := []*waiter.Order{
		order("first", "lr", "LR=1 DEBUG=1 DATA=old SHLVL=1 TOKENIZER=a"),
		order("second", "lr", "LR=1 DATA=old SHLVL=2 TOKENIZER=b"),
		order("alone", "plot", "LR=5 GONE=1"),
		released,
	}
	succeeded := order("done", "lr", "LR=3 DATA=old TOKENIZER=a")
	e := newRetryEnvironment(old, []*waiter.Order{succeeded}, strings.Fields("LR=9 DEBUG=9 DATA=new SHLVL=9"), read)
	for id, want := range map[string]string{
		"first":    "DATA=new SHLVL=9 DEBUG=1 LR=1",
		"second":   "DATA=new SHLVL=9 LR=1",
		"alone":    "DATA=new SHLVL=9 DEBUG=9 LR=9",
		"released": "DATA=new SHLVL=9 DEBUG=9 LR=9",
	} {
		if got := strings.Join(slices.Concat(e.common, e.own[id]), " "); got != want {
			t.Errorf("job %s: got %q, want %q", id, got, want)
		}
	}
	messages := strings.Join(e.messages(nil), "\n")
	for _, want := range []string{
		`differ in "DEBUG", "LR", so each`, `differ in "TOKENIZER", but`, `variables of "released" are not kept`,
		`which changes "DATA", "DEBUG", "LR", and which lacks "GONE", "OLD". If`,
	} {
		if !strings.Contains(messages, want) {
			t.Errorf("got %q, want it to have %q", messages, want)
		}
	}
}
