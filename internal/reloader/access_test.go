package reloader

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeletedAccessFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, inUse := filepath.Join(t.TempDir(), "tokens"), ""
		r := &Reloader{AccessFile: path, Revoke: func() error { inUse = ""; return nil }, Read: func() (Version, error) {
			content, err := os.ReadFile(path)
			return Version{Content: content, Apply: func() error { inUse = string(content); return nil }}, err
		}}
		create, remove := func() error { return os.WriteFile(path, []byte("ann"), 0o600) }, func() error { return os.Remove(path) }
		go r.Watch(t.Context(), time.Second)
		time.Sleep(time.Second / 2) // so that no step coincides with a poll
		for _, step := range []struct {
			name   string
			change func() error
			lasts  time.Duration
			want   string
		}{
			{"created", create, 2 * time.Second, "ann"},
			{"missing briefly", remove, 9 * time.Second, "ann"},
			{"back", create, time.Second, "ann"},
			{"missing briefly again", remove, 9 * time.Second, "ann"},
			{"back again", create, 2 * time.Second, "ann"},
			{"deleted", remove, 12 * time.Second, ""},
			{"restored with the same content", create, 2 * time.Second, "ann"},
		} {
			if err := step.change(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(step.lasts)
			synctest.Wait()
			if inUse != step.want || errors.Is(r.Failure(), ErrDeleted) != (step.want == "") {
				t.Errorf("%s: got %q in use and the failure %v, want %q, and ErrDeleted only if that is empty", step.name, inUse, r.Failure(), step.want)
			}
		}
	})
}
