package server

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/treenode/treenode/cmd/treenode/internal/node/autobackup"
	"github.com/treenode/treenode/cmd/treenode/internal/node/notify"
	"github.com/treenode/treenode/transport/policy"
)

// This package's metrics are documented, with the same help text.
func TestMetricsOfKeysAndPolicyAreDocumented(t *testing.T) {
	document, err := os.ReadFile("../../../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	descs := make(chan *prometheus.Desc, 64)
	(&keyManager{}).Describe(descs)
	policyRejectedGauge(policy.Default()).Describe(descs)
	(&reloadedFiles{}).Describe(descs)
	(&autobackup.Keeper{}).Describe(descs)
	(&notify.Notifier{}).Describe(descs)
	close(descs)
	form, seen := regexp.MustCompile(`fqName: "([^"]+)", help: "([^"]+)"`), 0
	for d := range descs {
		m := form.FindStringSubmatch(d.String())
		if m == nil {
			t.Fatalf("%s can't be read", d)
		}
		seen++
		found := false
		for row := range strings.Lines(string(document)) {
			found = found || strings.HasPrefix(row, "| `"+m[1]+"` |") && strings.Contains(row, "| "+m[2]+" |")
		}
		if !found {
			t.Errorf("docs/reference/metrics.md has no row for %s: %s", m[1], m[2])
		}
	}
	if seen == 0 {
		t.Error("no metric was seen")
	}
}
