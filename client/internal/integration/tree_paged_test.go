package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// Pages may list a child before its parent. If they do not add up to a tree, nothing is loaded.
func TestLoadPaged(t *testing.T) {
	id := func(i int) string { return fmt.Sprintf("0190b3a4-0000-7000-8000-%012d", i) }
	for _, c := range []struct {
		name    string
		parents []int // of each provider, which has a page of its own; -1 for the root
		want    wire.Code
	}{
		{"children first", []int{1, 2, -1}, ""},
		{"a parent has left", []int{-1, 7}, wire.CodeConflict},
		{"parent and child have swapped", []int{-1, 2, 1}, wire.CodeConflict},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				i, _ := strconv.Atoi(r.URL.Query().Get("after")) // 0 for the first page
				page := wire.Providers{Providers: []wire.Provider{{UUID: id(i), Name: fmt.Sprint("p", i)}}}
				if c.parents[i] >= 0 {
					page.Providers[0].Parent = id(c.parents[i])
				}
				if i+1 < len(c.parents) {
					page.Next = strconv.Itoa(i + 1)
				}
				w.Header().Set("Content-Type", "application/json")
				if err := json.NewEncoder(w).Encode(page); err != nil {
					t.Error(err)
				}
			}))
			defer server.Close()
			cl := must(client.New([]string{server.URL}))(t)
			defer cl.Close()
			tree := client.NewTree(cl)
			err := tree.LoadPaged(t.Context(), "p0")
			if client.CodeOf(err) != c.want || tree.Exists("p0") != (c.want == "") {
				t.Fatalf("error %v, want code %q", err, c.want)
			}
			if err == nil && len(must(tree.UUIDs("p2"))(t)) != len(c.parents) {
				t.Errorf("the tree has %s", names(t, tree))
			}
		})
	}
}
