package integration

import (
	"errors"
	"fmt"
	"runtime/debug"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/client"
)

// The test is not parallel, because the memory limit is that of the process.
func TestDryRunOfLargeRemovalNeedsFreeMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c := startInMemory(t, 1)
		site := []client.PopulateProvider{{Name: "site"}}
		for i := range 14000 {
			site = append(site, client.PopulateProvider{Name: fmt.Sprint("host", i), Parent: "site"})
		}
		if _, err := c.Populate(t.Context(), site...); err != nil {
			t.Fatal(err)
		}
		dryRun := client.WithDryRun(t.Context())
		limit := debug.SetMemoryLimit(1)
		_, err := c.Populate(dryRun, site[0])
		debug.SetMemoryLimit(limit)
		if !errors.Is(err, client.ErrTooLarge) {
			t.Errorf("without free memory: got %v, want %v", err, client.ErrTooLarge)
		}
		if _, err := c.Populate(dryRun, site[0]); err != nil {
			t.Errorf("with free memory: got %v, want no error", err)
		}
	})
}
