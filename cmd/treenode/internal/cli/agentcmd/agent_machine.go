package agentcmd

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/agent"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
)

// addRunDirFlags adds the flags for the run directory.
func addRunDirFlags(f *pflag.FlagSet, o *agentOptions) {
	f.StringVar(&o.RunDir, "run-dir", devicelock.Default, "directory that tells \"treenode run\" which provider this host is")
	f.BoolVar(&o.noLocks, "no-locks", false, "create no device locks for \"treenode run\", because other software such as Nova "+
		"also uses the devices")
}

// writeRunDir writes the run directory. A failure is only a note, because the hardware has been
// published.
func (o *agentOptions) writeRunDir(r agent.Report) []string {
	if err := devicelock.Dir(o.RunDir).Publish(r.UUID, r.Providers, !o.noLocks); err != nil {
		return []string{fmt.Sprintf("\"treenode run\" will not know which provider this host is: %v", err)}
	}
	return nil
}
