package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// A node reports how many more of each flavor fit, and recounts after the state changes.
func TestFlavors(t *testing.T) {
	of := func(class string, amount int64) wire.Question {
		return wire.Question{Groups: []wire.Group{{Resources: map[string]int64{class: amount}}}}
	}
	s := newTestServer(t, newNode(), Config{})
	s.config.Ending = make(chan struct{})
	file, unreadable := []Flavor{{"small", of("VCPU", 2), nil}, {"odd", of("CUSTOM_UNKNOWN", 1), nil}}, error(nil)
	s.flavors.read = func() ([]Flavor, error) { return file, unreadable }
	look := func() []wire.FlavorFitting {
		t.Helper()
		if err := s.countFlavors(); err != nil {
			t.Fatal(err)
		}
		var resp wire.FlavorFittings
		mustCall(t, s, http.MethodGet, "/v1/fit", nil, &resp)
		if len(resp.Flavors) != 2 || resp.Flavors[0].Flavor != "small" || resp.Flavors[1].Problem == "" {
			t.Fatalf("flavors %+v", resp)
		}
		return resp.Flavors
	}
	if resp := look(); resp[0].Times != 0 {
		t.Errorf("nothing is there, and yet %+v", resp[0])
	}
	mustCall(t, s, http.MethodPost, "/v1/populate", wire.Populate{Providers: []wire.PopulateProvider{
		{Name: "host", Inventories: map[string]wire.Inventory{"VCPU": {Total: 9}}},
	}}, nil)
	resp := look()
	if resp[0].Times != 4 || !resp[0].Exact || resp[0].Ends != "VCPU" {
		t.Errorf("9 VCPU in pairs: %+v", resp[0])
	}
	var found wire.Candidates
	mustCall(t, s, http.MethodPost, "/v1/candidates", json.RawMessage(resp[0].Question), &found)
	if len(found.Candidates) != 1 || found.Candidates[0].Allocations[0].Resources["VCPU"] != 2 {
		t.Errorf("the question %s, asked again, finds %+v", resp[0].Question, found.Candidates)
	}

	// The file changes while the state does not, and can't be read for a while.
	file = []Flavor{{"small", of("VCPU", 3), nil}, {"other", of("CUSTOM_UNKNOWN", 1), nil}}
	unreadable = errors.New("no such file")
	if resp := look(); resp[0].Times != 4 || resp[1].Flavor != "odd" {
		t.Errorf("without the file: %+v", resp)
	}
	unreadable = nil
	if resp := look(); resp[0].Times != 3 || resp[1].Flavor != "other" {
		t.Errorf("after the file has changed: %+v", resp)
	}

	hasMetric := func() bool {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		return bytes.Contains(w.Body.Bytes(), []byte(`treenode_flavor_fits{flavor="small"}`))
	}
	if !hasMetric() {
		t.Error("got no metric for a flavor that is counted exactly, want one")
	}
	file = []Flavor{{"small", of("VCPU", 3), []string{"hw:numa_nodes"}}, file[1]}
	if got := look()[0]; got.Exact || !got.AtMost || got.Uncounted != "hw:numa_nodes" {
		t.Errorf("with a condition that is not counted: got %+v, want an upper bound that names it", got)
	}
	if hasMetric() {
		t.Error("got a metric for a flavor with a condition that is not counted, want none")
	}
}

func TestInexactCountWithoutAConditionIsNoBound(t *testing.T) {
	if got := (Flavor{Uncounted: []string{"ssd"}}).Fitting(wire.Fitting{Times: 3}); got.Exact || got.AtMost {
		t.Errorf("got %+v, want neither an exact count nor an upper bound", got)
	}
}

// mustCall sends a request that has to succeed.
func mustCall(t *testing.T, s http.Handler, method, path string, body, resp any) {
	t.Helper()
	var text bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&text).Encode(body); err != nil {
			t.Fatal(err)
		}
	}
	r := httptest.NewRequest(method, path, &text)
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		t.Fatalf("%s %s = %d %s; want 200", method, path, w.Code, w.Body)
	}
	if resp == nil {
		return
	}
	if err := json.Unmarshal(w.Body.Bytes(), resp); err != nil {
		t.Fatal(err)
	}
}
