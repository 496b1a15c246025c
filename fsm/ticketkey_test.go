package fsm

import (
	"bytes"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func TestFirstTicketKeyLasts(t *testing.T) {
	m, want := New(nil), TicketKey{Secret: [16]byte{2}}
	for i, entry := range [][]byte{
		EncodeLevel(start, LevelOwnHolds, [16]byte{1}), EncodeLevel(start, LevelLab, want.Secret), EncodeLevel(start, LevelLab, [16]byte{3}),
	} {
		if _, err := m.Apply(uint64(i+1), entry); err != nil { //nolint:gosec // a small number
			t.Fatal(err)
		}
	}
	v, err := ReadSnapshot(bytes.NewReader(snapshot(t, m.View())), tree.RunInline)
	if err == nil {
		v, err = v.Raised(Raise{Index: 1})
	}
	if err != nil || v.TicketKey() != want {
		t.Errorf("after a restore: got %+v, %v, want the key %v", v, err, want)
	}
	if !bytes.Equal(EncodeLevel(start, LevelOwnHolds, want.Secret), EncodeLevel(start, LevelOwnHolds, [16]byte{})) {
		t.Error("an entry of a released level has a secret")
	}
}
