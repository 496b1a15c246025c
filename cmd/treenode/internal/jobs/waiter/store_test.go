package waiter

import (
	"os"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

// The next start, part or retry needs a job's files, however long ago the job was submitted.
func TestOldFilesOfAJobAreKept(t *testing.T) {
	for _, state := range []string{"queued", "deferred", "running a part", "just ended"} {
		t.Run(state, func(t *testing.T) {
			s := newTestServer(t)
			o := newOrder(s, 1, 1)
			o.AfterFile, o.ResultsFile, o.ScriptFile = "after", "results", "script"
			o.Environment, o.FirstEnvironment = &Environment{File: "environment"}, &Environment{File: "first"}
			o.Job.Copy = &projectcopy.Copy{Digest: "archive"}
			needed := []string{"after", "archive", "environment", "first", "results", "script"}
			for _, name := range append(needed, "unused") {
				path := s.dir.path(filesDir, name)
				writeFile(t, path, "")
				if err := os.Chtimes(path, time.Time{}, time.Now().Add(-2*keepEnded)); err != nil {
					t.Fatal(err)
				}
			}
			o.Started = state == "running a part"
			if state == "deferred" {
				o.Queued = time.Time{}
			}
			if state == "just ended" {
				s.dir.retire(*o)
			} else {
				s.jobs[o.Job.ID] = entryOf(o)
			}
			s.dir.prune(s.filesInUse)
			expectFiles(t, s.dir.path(filesDir), needed...)
		})
	}
}
