package api

import (
	"strings"
	"testing"
)

// A released client sends model_pattern, and marks a refused claim as unused only if it may. The API keeps both fields.
func TestFieldsOfReleasedClients(t *testing.T) {
	l := newStoredLab(t)
	l.want(200, "ann", "POST /v1/candidates", `{"gpus": {"count": 1, "model": "!h100", "model_pattern": true}}`)
	if got := l.want(200, "ann", "POST /v1/queue/refusals", `{"consumer": "`+claimID(1)+`"}`); !strings.Contains(got, `"may_mark_unused":true`) {
		t.Errorf("got %s, want may_mark_unused", got)
	}
}
