package witness

import (
	"testing"

	"github.com/treenode/treenode/internal/testing/jsontest"
)

func TestJSONGolden(t *testing.T) {
	jsontest.Golden(t, "testdata/json.golden", map[string]any{
		"claim": Report{},
		"trace": Trace{},
	})
}
