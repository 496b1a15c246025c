package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// sendBatch sends a batch and returns the responses.
func sendBatch(t *testing.T, s http.Handler, calls ...wire.TogetherCall) []wire.TogetherAnswer {
	t.Helper()
	body, err := json.Marshal(wire.Together{Calls: calls})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest(http.MethodPost, "/v1/together", strings.NewReader(string(body)))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	var resp wire.TogetherAnswers
	if err := json.Unmarshal(w.Body.Bytes(), &resp); err != nil || w.Code != http.StatusOK || len(resp.Answers) != len(calls) {
		t.Fatalf("status %d, %v: %s", w.Code, err, w.Body)
	}
	return resp.Answers
}

func codeOf(t *testing.T, a wire.TogetherAnswer) wire.Code {
	t.Helper()
	var resp wire.ErrorBody
	if err := json.Unmarshal(a.Body, &resp); err != nil || resp.Error == nil {
		return ""
	}
	return resp.Error.Code
}

// Each batched call gets the response that it would get alone, and its request ID is honored.
func TestBatch(t *testing.T) {
	s := newTestServer(t, newNode(), Config{})
	create := func(id uint32, name string) wire.TogetherCall {
		return wire.TogetherCall{
			Method: http.MethodPost, Path: "/v1/providers", RequestID: requestID(id).String(), Timeout: 5000,
			Body: json.RawMessage(fmt.Sprintf(`{"name": %q}`, name)),
		}
	}
	first := sendBatch(t, s, create(1, "a"))[0]
	got := sendBatch(t, s,
		create(1, "a"), // again
		create(2, "a"), // another one of this name
		wire.TogetherCall{Method: http.MethodGet, Path: "/v1/providers/a?consistency=stale"},
		wire.TogetherCall{Method: http.MethodGet, Path: "/v1/providers/b"},
		wire.TogetherCall{Method: http.MethodGet, Path: "/v1/providers"},
		wire.TogetherCall{Method: http.MethodPost, Path: "/v1/together", Body: json.RawMessage(`{"calls": []}`)},
		wire.TogetherCall{Method: http.MethodGet, Path: "/metrics"},
		wire.TogetherCall{Method: http.MethodGet, Path: "/v1/nothing"},
		wire.TogetherCall{Method: http.MethodDelete, Path: "/v1/providers/a", Body: json.RawMessage(`{}`)},
		wire.TogetherCall{Method: http.MethodPost, Path: "/v1/providers", Body: json.RawMessage(`{"name": 1}`)},
		wire.TogetherCall{Method: http.MethodPost, Path: "/v1/providers"},
	)
	var converted, again wire.Result
	if err := json.Unmarshal(first.Body, &converted); err != nil || first.Status != http.StatusCreated {
		t.Errorf("first response = %d %s (%v), want 201 with a result", first.Status, first.Body, err)
	}
	if err := json.Unmarshal(got[0].Body, &again); err != nil {
		t.Errorf("second response = %s (%v), want a result", got[0].Body, err)
	}
	if !again.Replayed || again.Index != converted.Index {
		t.Errorf("second result: index %d, replayed %t; want %d, replayed", again.Index, again.Replayed, converted.Index)
	}
	for i, want := range []struct {
		status int
		code   wire.Code
	}{
		{http.StatusCreated, ""}, {http.StatusConflict, wire.CodeDuplicateName}, {http.StatusOK, ""}, {http.StatusNotFound, wire.CodeProviderNotFound},
		{http.StatusBadRequest, wire.CodeInvalid}, {http.StatusBadRequest, wire.CodeInvalid}, {http.StatusBadRequest, wire.CodeInvalid},
		{http.StatusNotFound, wire.CodeNotFound}, {http.StatusBadRequest, wire.CodeInvalid}, {http.StatusBadRequest, wire.CodeInvalid},
		{http.StatusBadRequest, wire.CodeMalformed},
	} {
		if got[i].Status != want.status || codeOf(t, got[i]) != want.code {
			t.Errorf("call %d: %d %s, want %d %s", i, got[i].Status, got[i].Body, want.status, want.code)
		}
	}
}

// A batch grants no additional rights.
func TestBatchChecksPolicy(t *testing.T) {
	s := newTestServer(t, newNode(), Config{Auth: auth.NoAuth{Missing: &auth.Identity{User: "u", System: true, Roles: []string{"reader"}}}})
	got := sendBatch(t, s,
		wire.TogetherCall{Method: http.MethodPost, Path: "/v1/providers", Body: json.RawMessage(`{"name": "a"}`)},
		wire.TogetherCall{Method: http.MethodPost, Path: "/v1/txn", Body: json.RawMessage(`{"ops": [{"create_trait": {"name": "CUSTOM_A"}}]}`)},
	)
	for _, a := range got {
		if a.Status != http.StatusForbidden || codeOf(t, a) != wire.CodeForbidden {
			t.Errorf("a reader's batched write = %d %s; want 403 forbidden", a.Status, a.Body)
		}
	}
}

func TestBatchLimits(t *testing.T) {
	s := newTestServer(t, newNode(), Config{})
	for body, code := range map[string]wire.Code{
		`{"calls": []}`: wire.CodeInvalid,
		`{"calls": [` + strings.TrimSuffix(strings.Repeat(`{"method":"GET","path":"/v1/providers/a"},`, wire.TogetherMax+1), ",") + `]}`: wire.CodeTooLarge,
	} {
		r := httptest.NewRequest(http.MethodPost, "/v1/together", strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		if !strings.Contains(w.Body.String(), string(code)) {
			t.Errorf("%.30s: got %d %s; want code %s", body, w.Code, w.Body, code)
		}
	}
}

// Each batched call counts toward the rate limit.
func TestBatchCountsTowardRateLimit(t *testing.T) {
	const burst = 3
	limited, err := auth.NewLimited(auth.NoAuth{Missing: auth.Admin()}, 0.001, burst)
	if err != nil {
		t.Fatal(err)
	}
	s := newTestServer(t, newNode(), Config{Auth: limited})
	calls := make([]wire.TogetherCall, 10)
	for i := range calls {
		calls[i] = wire.TogetherCall{Method: http.MethodGet, Path: "/v1/providers/a"}
	}
	served := 0
	for _, a := range sendBatch(t, s, calls...) {
		if a.Status == http.StatusNotFound {
			served++
		} else if a.Status != http.StatusTooManyRequests || a.RetryAfter == 0 {
			t.Errorf("batched call = %+v; want 404, or 429 with a time to retry", a)
		}
	}
	if served != burst {
		t.Errorf("%d calls were served, want %d", served, burst)
	}
}
