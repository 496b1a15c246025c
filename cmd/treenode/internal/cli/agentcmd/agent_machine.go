package agentcmd

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/agent"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
)

// onMachineFlags are about what the agent tells the programs of its machine.
func onMachineFlags(f *pflag.FlagSet, o *agentOptions) {
	f.StringVar(&o.dir, "run-dir", devicelock.Default, "directory in which to tell \"treenode run\" which provider this host is")
	f.BoolVar(&o.noLocks, "no-locks", false, "make no locks for \"treenode run\": others use the devices too, such as Nova")
}

// onMachine tells the programs of this machine which provider it is. The hardware is published
// whether that succeeds or not: what does not is a note.
func (o *agentOptions) onMachine(r agent.Report) []string {
	if err := devicelock.Dir(o.dir).Publish(r.UUID, r.Providers, !o.noLocks); err != nil {
		return []string{fmt.Sprintf("\"treenode run\" does not learn which provider this host is: %v", err)}
	}
	return nil
}
