package runcmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

// orderOfFlags returns the order that "treenode submit" makes of flags, and its JSON.
func orderOfFlags(t *testing.T, words string) (waiter.Order, string) {
	t.Helper()
	var flags claimFlags
	var o waiter.Order
	cmd := new(cobra.Command)
	flags.addNewClaim(cmd)
	addGraceFlag(cmd, &o.Job.Grace)
	if err := cmd.ParseFlags(strings.Fields(words)); err != nil {
		t.Fatal(err)
	}
	request, err := flags.request()
	if err != nil {
		t.Fatal(err)
	}
	o.Request = request
	o.Job = order.Job{For: flags.maxDuration, Grace: o.Job.Grace, Naming: flags.naming()}
	return o, jsonOf(t, o)
}

func jsonOf(t *testing.T, o waiter.Order) string {
	t.Helper()
	o.CommandLine = nil
	text, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// changed returns an order with the changes that flags of "treenode retry" describe.
func changed(t *testing.T, o waiter.Order, words string) (waiter.Order, error) {
	t.Helper()
	var changes jobChanges
	cmd := new(cobra.Command)
	changes.addFlags(cmd)
	if err := cmd.ParseFlags(strings.Fields(words)); err != nil {
		t.Fatal(err)
	}
	if err := changes.check(); err != nil {
		return o, err
	}
	resolved, err := changes.resolve(t.Context(), &session.Session{Terms: lookup.Terms{}})
	if err != nil {
		return o, err
	}
	err = resolved.Apply(&o)
	return o, err
}

func TestChangedRetryEqualsSubmission(t *testing.T) {
	for _, c := range []struct{ first, changes, want string }{
		{"--gpus 2 --for 1h --grace 1m --below a", "", "--gpus 2 --for 1h --grace 1m --below a"},
		{"--gpus 2 --for 1h --below a", "--for 0 --grace 5s --below b", "--gpus 2 --grace 5s --below b"},
		{"--gpus 2 --model t4 --gpu-memory 8GiB", "--model a100", "--gpus 2 --model a100 --gpu-memory 8GiB"},
		{"--gpus 2 --model t4 --cpus 4", "--gpus 4 --gpu-memory 40GiB", "--gpus 4 --model t4 --gpu-memory 40GiB --cpus 4"},
		{"--gpus 2 --model t4 --below a --mem 1G", "--model= --below= --mem=", "--gpus 2"},
		{"--gpus 1 --find VCPU=2,DISK_GB=5", "--cpus 8 --mem 64G", "--gpus 1 --find DISK_GB=5 --cpus 8 --mem 64GiB"},
		{"--cpus 2", "--model a100", "--cpus 2 --model a100"},
		{"--find PGPU=2 --gpu-ids uuid", "--gpus 1", "--gpus 1 --gpu-ids uuid"},
		{"--group g:PGPU=2 --gpu-ids uuid", "--model a100", "--group g:PGPU=2 --model a100 --gpu-ids uuid"},
	} {
		first, before := orderOfFlags(t, c.first)
		_, want := orderOfFlags(t, c.want)
		o, err := changed(t, first, c.changes)
		if got := jsonOf(t, o); err != nil || got != want {
			t.Errorf("%q, retried with %q: got the error %v and\n%s\nwant\n%s", c.first, c.changes, err, got, want)
		}
		if got := jsonOf(t, first); got != before {
			t.Errorf("%q, retried with %q: the first order became\n%s\nwant\n%s", c.first, c.changes, got, before)
		}
	}
}

func TestImpossibleChangesAreRefused(t *testing.T) {
	for _, c := range []struct{ first, changes, want string }{
		{"--gpus 1", "--gpu-memory 40", "not a size with a unit"},
		{"--gpus 1", "--for 100000h", "at most 10 years"},
		{"--gpus 1", "--max-running 2", "has none"},
		{"--cpus 1", "--cpus=", "nothing to claim"},
		{"--group g:PGPU=2", "--gpus 1", "in a --group"},
	} {
		first, _ := orderOfFlags(t, c.first)
		if _, err := changed(t, first, c.changes); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q, retried with %q: got the error %v, want one with %q", c.first, c.changes, err, c.want)
		}
	}
}
