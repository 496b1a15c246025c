package setup

import (
	"errors"
	"strings"
	"testing"
)

func TestFailedInstallationKeepsAddedKeys(t *testing.T) {
	changes := make(undoLog, 1)
	d := &deployment{changes: &changes, addedKeys: true}
	err := d.abort(errors.New("the agent did not start"))
	if len(changes) != 0 {
		t.Errorf("got %d changes to undo, want none", len(changes))
	}
	if want := "the encryption keys stay installed"; !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %q, want it to say %q", err, want)
	}
}
