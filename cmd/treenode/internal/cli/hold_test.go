package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

// Expiring claims can be made with or without --find, extended, listed, and restored by the undo
// hint of a release.
func TestClaimExpiry(t *testing.T) {
	n := furnished(t)
	ok := func(line string) string { t.Helper(); return succeed(t, n, strings.Fields(line)...) }
	if out := ok("claim new node1_NUMA0:VCPU=1 --name stays"); strings.Contains(ok("claim list"), "ENDS") {
		t.Errorf("no claim ends: %s", out)
	}
	ok("claim new node1_NUMA0:VCPU=1 --name placed --for 7d")
	ok("claim new --find VCPU=1 --for 4h --name eva-notebook --project ml")
	list := ok("claim list")
	for name, want := range map[string]string{"stays": ` INSTANCE +node1`, "placed": ` in 7d +node1`, "eva-notebook": ` in 4h +node1`} {
		if !regexp.MustCompile(name + `.*` + want).MatchString(list) {
			t.Errorf("%s lacks %q:\n%s", name, want, list)
		}
	}
	if _, errs, code := run(t, "", "claim", "extend", "eva-notebook", "--for", "90m", "--shorten", "--endpoint", n.URL); code != 0 || !strings.Contains(errs, "shortens") {
		t.Errorf("a shortening: got exit code %d and %q, want 0 and a warning", code, errs)
	}
	if out := ok("claim show eva-notebook"); !strings.Contains(out, "in 1h30m") {
		t.Errorf("after the extension, got\n%s\nwant the claim to end in 1h30m", out)
	}
	// The undo has the time that was left, to the second.
	undo := regexp.MustCompile(`(?m)^  treenode (claim replace .*--for (?:1h30m|1h29m\d+s).*)$`).FindStringSubmatch(ok("claim release eva-notebook"))
	if undo == nil {
		t.Fatal("nothing says how to undo the release")
	}
	ok(undo[1])
	if out := ok("claim show eva-notebook"); !strings.Contains(out, "in 1h30m") || !strings.Contains(out, "ml") {
		t.Errorf("after the undo, got\n%s\nwant a claim of ml that ends in 1h30m", out)
	}
	hasInOrder(t, fails(t, n, cmdutil.ExitRejected, "claim", "extend", "stays", "--for", "2h"),
		"claim_without_end: claim stays has no expiry", "make a new one with --for")
	for _, line := range []string{"claim extend placed", "claim extend placed --for 0", "claim extend placed --for -1h", "claim extend placed --for 11y", "claim new --find VCPU=1 --for 4"} {
		fails(t, n, cmdutil.ExitUsage, strings.Fields(line)...)
	}
}

func TestDurationText(t *testing.T) {
	for given, want := range map[time.Duration]string{
		0: "0s", 45 * time.Second: "45s", 10 * time.Minute: "10m", 90 * time.Second: "1m30s", 4*time.Hour - time.Second: "4h",
		3*time.Hour + 10*time.Minute + 12*time.Second: "3h10m", 7 * 24 * time.Hour: "7d", 25*time.Hour + 20*time.Minute: "1d1h", 20 * time.Hour: "20h",
	} {
		if have := render.Duration(given); have != want {
			t.Errorf("%v is %q, want %q", given, have, want)
		}
	}
}
