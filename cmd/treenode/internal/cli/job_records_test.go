package cli

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

func TestOnlyAbandonedJobsThatStillWaitAreReportedAsFailed(t *testing.T) {
	s, home := newJobStore(t), t.TempDir()
	t.Setenv("HOME", home)
	dir := filepath.Join(home, ".local/state/treenode/desk")
	if err := errors.Join(os.MkdirAll(dir+"/ended", 0o700), os.MkdirAll(dir+"/unreported", 0o700)); err != nil {
		t.Fatal(err)
	}
	s.submit(s.spec("b0000001", "live"))
	s.submit(s.spec("b0000002", "live"))
	s.submit(s.spec("b0000003", "b0000001")) // its name is the ID of an abandoned job
	for id, hindrance := range map[string]string{"a0000005": "revoked", "b0000001": "revoked", "b0000002": "revoked", "b0000003": ""} {
		order := waiter.Order{Format: 1, Hindrance: hindrance}
		order.Job.ID = id
		text, _ := json.Marshal(order)
		writeTestFile(t, dir+"/ended/"+id+".json", string(text))
		writeTestFile(t, dir+"/unreported/"+id, "")
	}
	writeTestFile(t, dir+"/unreported/a0000006", "") // it has no order, so it is a job of another cluster
	const jobs = "a0000005 a0000006 b0000001 b0000002 b0000003"

	s.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/txn" {
			clienttest.Refuse(wire.CodeForbidden)(store, w, r)
		} else {
			store.ServeHTTP(w, r)
		}
	})
	s.expectListed(jobs, "a0000005 running, a0000006 waiting, b0000001 waiting, b0000002 waiting, b0000003 waiting")
	s.Always(nil)
	s.expectListed(jobs, "a0000005 running, a0000006 waiting, b0000001 failed, b0000002 failed, b0000003 waiting")
	if got, want := waiter.OpenOrders().Unreported(), []string{"a0000006", "b0000003"}; !slices.Equal(got, want) {
		t.Errorf("got the unreported jobs %q, want %q", got, want)
	}
}

// The caller is an administrator, so only the command's own selection spares the other person's job.
func TestDismissByNameSparesTheJobsOfOthers(t *testing.T) {
	s := newJobStore(t)
	s.apply(wire.Op{EndJob: &wire.EndJob{Job: wire.JobSpec{ID: "b0000001", Name: "bad", User: "eva"}, State: wire.JobFailed, ExitCode: 1}})
	succeed(t, s.Store, "dismiss", "bad", "good", "live", "--state", "failed,done")
	list, err := s.client.Jobs(t.Context(), wire.JobQuery{})
	var got []string
	for _, j := range list.Jobs {
		if j.Dismissed {
			got = append(got, j.ID)
		}
	}
	slices.Sort(got)
	if want := []string{"a0000001", "a0000002"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got the dismissed jobs %q and the error %v, want %q", got, err, want)
	}
}
