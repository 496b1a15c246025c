package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// "claim new --find" prints the chosen providers, and claims for all consumers or none.
func TestClaimNewFind(t *testing.T) {
	n := clienttest.New(t)
	for _, line := range []string{
		"trait create CUSTOM_RACK",
		"provider create rack-1", "provider create host-1 --parent rack-1",
		"provider create rack-2", "provider create host-2 --parent rack-2",
		"trait set rack-1 CUSTOM_RACK", "trait set rack-2 CUSTOM_RACK",
		"inventory set host-1 VCPU=8 MEMORY_MB=64GiB", "inventory set host-2 VCPU=8 MEMORY_MB=64GiB",
	} {
		succeed(t, n, strings.Fields(line)...)
	}
	out := succeed(t, n, strings.Fields("claim new --find VCPU=2,MEMORY_MB=4GiB --count 4 --spread rack --project web")...)
	for _, host := range []string{"host-1", "host-2"} {
		if strings.Count(out, host+":MEMORY_MB=4096,VCPU=2") != 2 {
			t.Errorf("%s was not given twice:\n%s", host, out)
		}
	}
	if list := succeed(t, n, "claim", "list"); strings.Count(list, "web") != 4 {
		t.Errorf("got the claims\n%s\nwant web 4 times", list)
	}
	out, errs, code := run(t, "", append(strings.Fields("claim new --find VCPU=2 --count 5 --together rack"), "--endpoint", n.URL)...)
	if code != cmdutil.ExitRejected || !strings.Contains(out, "VCPU=2") || !strings.Contains(errs, "nothing_fits") || !strings.Contains(errs, "the best one has room for 2") {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
	out = succeed(t, n, strings.Fields("claim new --group a:VCPU=1 --prefer pack --dry-run")...)
	if !strings.Contains(out, "Dry run") || !regexp.MustCompile(`host-\d VCPU 1 for`).MatchString(out) {
		t.Errorf("got output\n%s\nwant a dry run that claims 1 VCPU of a host", out)
	}
	if list := succeed(t, n, "claim", "list"); strings.Count(list, "VCPU") != 4 {
		t.Errorf("after the dry run, got the claims\n%s\nwant still 4", list)
	}
	out = succeed(t, n, strings.Fields("claim new --find VCPU=1 --name train-7")...)
	if !regexp.MustCompile(`NAME .*\n.* train-7 +host-\d:VCPU=1\n`).MatchString(out) {
		t.Errorf("got output\n%s\nwant a table with train-7 and its 1 VCPU", out)
	}
	holder := strings.Fields(out)[3]
	_, errs, code = run(t, "", append(strings.Fields("claim new --find VCPU=1 --name train-7"), "--endpoint", n.URL)...)
	if code != cmdutil.ExitRejected || !strings.Contains(errs, "duplicate_name") || !strings.Contains(errs, holder) || !strings.Contains(errs, "claim show train-7") {
		t.Errorf("exit code %d, want a refusal that names %s: %s", code, holder, errs)
	}
	succeed(t, n, strings.Fields("claim new --find VCPU=1 --name train-8 --count 3")...)
	succeed(t, n, "claim", "show", "train-8-3")
	for _, line := range []string{
		"claim new", "claim new --count 2 host-1:VCPU=1", "claim new --find VCPU=1 host-1:VCPU=1",
		"claim new --find VCPU=1 --count 0", "claim new --find VCPU=1 --count 1001", "claim new --find VCPU", "claim new --trait A host-1:VCPU=1",
	} {
		fails(t, n, cmdutil.ExitUsage, strings.Fields(line)...)
	}
}

// An older node rejects the request, and nothing changes.
func TestClaimFindOnOlderNode(t *testing.T) {
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, `{"error": {"kind": "rejected", "code": "invalid", "message": "there is no field \"find\" here", "field": "find", "reason": "unknown_field", "value": "find"}}`)
	}))
	defer older.Close()
	_, errs, code := run(t, "", "claim", "new", "--find", "VCPU=1", "--endpoint", older.URL)
	if code != cmdutil.ExitRejected || !strings.Contains(errs, "older version") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

func TestNoRoomCountsOnlySeveralClaims(t *testing.T) {
	n := gpuFarm(t)
	for flags, want := range map[string]string{
		"":                "there is no room for the claim\n",
		"--together rack": "there is no room for the claim below providers with the trait rack\n",
		"--count 2":       "there is room for 0 of 2\n",
	} {
		_, errs, code := run(t, "", strings.Fields("claim new --gpus 9 --endpoint "+n.URL+" "+flags)...)
		if code != cmdutil.ExitRejected || !strings.Contains(errs, want) {
			t.Errorf("flags %q: got exit code %d and %q, want a rejection with %q", flags, code, errs, want)
		}
	}
}

func TestNamedProviderWithGroupBlamesGroup(t *testing.T) {
	got := fails(t, furnished(t), cmdutil.ExitUsage, "claim", "new", "node1_NUMA0:VCPU=1", "--group", "a:VCPU=1")
	if want := "cannot be combined with --group"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
