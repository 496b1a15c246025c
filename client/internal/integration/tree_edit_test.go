package integration

import (
	"errors"
	"net/http"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

func TestFailedEditLeavesNoTrace(t *testing.T) {
	_, c, _ := grown(t)
	before, failure := stored(t, c), errors.New("half-way")
	_, err := c.EditTree(t.Context(), "host", func(tree *client.Tree) error {
		ok(t, tree.Remove("gpu"))
		_, err := tree.Commit(t.Context())
		wantError(t, err, wire.Rejected, wire.CodeInvalid)
		return failure
	})
	if !errors.Is(err, failure) {
		t.Errorf("got %v, want the function's error", err)
	}
	defer func() {
		if got := recover(); got != "bug" {
			t.Errorf("recovered %v, want the function's panic", got)
		}
		same(t, "the cluster", stored(t, c), before)
	}()
	_, _ = c.EditTree(t.Context(), "host", func(tree *client.Tree) error {
		ok(t, tree.Remove("gpu"))
		panic("bug")
	})
}

func TestEditTreeRetriesOnlyConflicts(t *testing.T) {
	for name, test := range map[string]struct {
		interfere int // how many calls meet another client's change
		child     string
		trait     string
		calls     int
		want      error
	}{
		"no conflict":          {child: "nic", calls: 1},
		"two conflicts":        {interfere: 2, child: "nic", calls: 3},
		"endless conflicts":    {interfere: 100, child: "nic", calls: 10, want: client.ErrConflict},
		"name in another tree": {child: "rack", calls: 2, want: client.ErrExists},
		"another rejection":    {child: "nic", trait: "CUSTOM_UNKNOWN", calls: 1, want: client.ErrNotFound},
	} {
		t.Run(name, func(t *testing.T) {
			inMirrorTest(t, func(t *mirrorTest) {
				calls := 0
				ctx := client.WithRequestID(t.Context(), must(client.NewRequestID())(t.T))
				_, err := t.reader.EditTree(ctx, "b", func(tree *client.Tree) error {
					if calls++; calls <= test.interfere {
						t.index(t.writer.PutInventories(t.Context(), "b", vcpu(int64(10+calls))))
					}
					if test.trait != "" {
						ok(t.T, tree.AddTraits("b", test.trait))
					}
					must(tree.NewChild(test.child, "b"))(t.T)
					return tree.PutInventory("b", vcpu(99))
				})
				if !errors.Is(err, test.want) || calls != test.calls || errors.Is(err, client.ErrConflict) != (test.calls == 10) {
					t.Errorf("got %v after %d calls, want %v after %d", err, calls, test.want, test.calls)
				}
				if total := must(t.writer.Provider(t.Context(), "b"))(t.T).Inventories["VCPU"].Total; (total == 99) != (test.want == nil) {
					t.Errorf("the total is %d after the error %v, want 99 exactly after a success", total, err)
				}
			})
		})
	}
}

// Only the store's own answer for the request ID settles a commit whose response was lost.
func TestCommitStaysUnknown(t *testing.T) {
	proxy := func(status int) clienttest.Fault {
		return func(_ http.Handler, w http.ResponseWriter, _ *http.Request) { http.Error(w, "proxy", status) }
	}
	for name, fault := range map[string]clienttest.Fault{
		"token replaced":  clienttest.Refuse(wire.CodeUnauthenticated),
		"role removed":    clienttest.Refuse(wire.CodeForbidden),
		"another user":    clienttest.Refuse(wire.CodeRequestIDReused),
		"ID forgotten":    clienttest.Refuse(wire.CodeRequestIDExpired),
		"another cluster": clienttest.Refuse(wire.CodeClusterMismatch),
		"proxy's 400":     proxy(http.StatusBadRequest),
		"proxy's 413":     proxy(http.StatusRequestEntityTooLarge),
	} {
		t.Run(name, func(t *testing.T) {
			inMirrorTest(t, func(t *mirrorTest) {
				var tree *client.Tree
				ctx := client.WithDistinctNames(t.Context())
				_, err := t.reader.EditTree(ctx, "b", func(loaded *client.Tree) error {
					if tree != nil {
						t.Error("the function was called again after an unknown outcome")
					}
					tree = loaded
					t.store.Always(clienttest.LostAnswer)
					_, err := tree.NewChild("nic", "b")
					return err
				})
				first := wantError(t.T, err, wire.Unknown, wire.CodeOutcomeUnknown)
				t.store.Always(fault)
				_, err = tree.Commit(ctx)
				if second := wantError(t.T, err, wire.Unknown, wire.CodeOutcomeUnknown); second.RequestID != first.RequestID {
					t.Errorf("request ID %s, want %s", second.RequestID, first.RequestID)
				}
				t.store.Always(nil)
				t.index(t.writer.CreateProvider(t.Context(), wire.CreateProvider{Name: "nic "})) // a similar name is no obstacle
				if result := must(tree.Commit(ctx))(t.T); !result.Replayed {
					t.Errorf("got %+v, want the result of the first commit", result)
				}
			})
		})
	}
}

func TestEditTreeReloadsIfTheParentIsRemoved(t *testing.T) {
	inMirrorTest(t, func(t *mirrorTest) {
		_, err := t.writer.EditTree(t.Context(), "b", func(tree *client.Tree) error {
			_, err := tree.NewChild("card", "b")
			return err
		})
		ok(t.T, err)
		calls := 0
		_, err = t.reader.EditTree(t.Context(), "b", func(tree *client.Tree) error {
			calls++
			if !tree.Exists("card") {
				return nil
			}
			t.index(t.writer.RemoveSubtree(t.Context(), "card"))
			_, err := tree.NewChild("port", "card")
			return err
		})
		if err != nil || calls != 2 {
			t.Errorf("got %v after %d calls, want success after 2", err, calls)
		}
	})
}
