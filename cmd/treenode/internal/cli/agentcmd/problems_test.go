package agentcmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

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
