package client

import (
	"strings"
	"testing"
)

func TestOnlyModelPatternsNeedNewNode(t *testing.T) {
	t.Parallel()
	for model, want := range map[string]bool{"": false, "a100 80gb": false, "a100,80gb": false, "!h100": true, "a100|h100": true} {
		data, err := encode(Question{GPUs: &GPUs{Count: 1, Model: model}})
		if got := strings.Contains(string(data), "model_pattern"); err != nil || got != want {
			t.Errorf("%q: got %s, %v; want model_pattern: %t", model, data, err, want)
		}
	}
}
