package agentcmd

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/agent"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
)

// addRunDirFlags adds the flags for the run directory.
func addRunDirFlags(f *pflag.FlagSet, o *agentOptions) {
	f.StringVar(&o.RunDir, "run-dir", devicelock.Default, "directory in which to tell \"treenode run\" which provider this host is")
	f.BoolVar(&o.noLocks, "no-locks", false, "make no locks for \"treenode run\": others use the devices too, such as Nova")
}

// writeRunDir writes the run directory. A failure is only a note, because the hardware has been
// published.
func (o *agentOptions) writeRunDir(r agent.Report) []string {
	if err := devicelock.Dir(o.RunDir).Publish(r.UUID, r.Providers, !o.noLocks); err != nil {
		return []string{fmt.Sprintf("\"treenode run\" does not learn which provider this host is: %v", err)}
	}
	return nil
}
