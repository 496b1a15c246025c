package agentcmd

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

func TestProblemLogPrintsEachCauseOfOutageOnce(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	cmd := NewAgent()
	cmd.SetContext(t.Context())
	if err := cmd.ParseFlags([]string{"--endpoint", node.URL}); err != nil {
		t.Fatal(err)
	}
	s, err := session.Connect(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var out strings.Builder
	log := problemLog{out: &out}
	for attempts := range 6 {
		if attempts == 3 {
			node.Close()
		}
		log.addFailedPass(t.Context(), s, &client.Error{WireError: &wire.Error{Kind: wire.NotApplied, Code: wire.CodeNotReady}, Attempts: attempts})
		log.endPass()
	}
	for _, cause := range []string{"the node is not ready", "the node is not responding"} {
		if got := strings.Count(out.String(), cause); got != 1 {
			t.Errorf("got %q %d times, want once:\n%s", cause, got, &out)
		}
	}
}

func TestProblemLogPrintsStartAndEnd(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	log := problemLog{out: &out}
	for attempts := range 5 {
		log.add(&client.Error{WireError: &wire.Error{Kind: wire.NotApplied, Code: wire.CodeNotReady}, Attempts: attempts})
		log.add(errors.New("no driver"))
		log.endPass()
	}
	log.endPass()
	log.endPass()
	if got := out.String(); strings.Count(got, "\n") != 3 || !strings.HasSuffix(got, "works again\n") {
		t.Errorf("got %q, want one line for each of two problems, and one for their end", got)
	}
}
