package cloud

import (
	"strings"
	"testing"
	"time"
)

// The cloud runs only nightly, so this test shows at once if an edit of the manual would break it.
func TestManualHasTheRepairCommands(t *testing.T) {
	t.Chdir("../../../..")
	got, err := repairCommands(time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	rest := got
	for _, want := range []string{"placement audit", "1970-01-01T00:00:00Z", "claim release", "placement heal_allocations", "placement sync_aggregates"} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("got the commands %q, want %q after the earlier steps", got, want)
		}
		rest = after
	}
}
