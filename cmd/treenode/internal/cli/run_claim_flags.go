package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/machine"
	"github.com/treenode/treenode/transport/wire"
)

// claimHelp is the part of the help of "treenode run" that describes the claim.
const claimHelp = "Wait for room on this machine, claim it, run the command, and release everything when the command ends,\n" +
	"however it ends. If this machine dies, the store releases it after --lease.\n\n" +
	"The command finds its GPUs, and no others, by CUDA_VISIBLE_DEVICES or ROCR_VISIBLE_DEVICES. It also gets\n" +
	"TREENODE_PROVIDERS (names, with commas), TREENODE_CONSUMER and TREENODE_FENCE. If the claim is lost, because\n" +
	"somebody released it, the command gets SIGTERM and soon after SIGKILL.\n\n" +
	"\"treenode agent\" has to run on this machine: it tells which provider the machine is. Without it, name the\n" +
	"provider with --below, or claim --anywhere."

const runExamples = "  treenode run --find PGPU=2 -- python train.py\n" +
	"  treenode run --find PGPU=1,VCPU=8 --wait 10m --for 4h --name eva -- jupyter lab\n" +
	"  treenode run --anywhere --find CUSTOM_LICENCE=1 -- make synthesis"

// claimFlags are the flags of "treenode run" that describe the claim.
type claimFlags struct {
	found      findClaimFlags
	owner      wire.ConsumerClaim
	name       string
	lease      time.Duration
	most, wait time.Duration
	anywhere   bool
	dir        string
}

func (o *claimFlags) add(cmd *cobra.Command) {
	ownerFlags(cmd, &o.owner)
	o.found.add(cmd)
	f := cmd.Flags()
	for _, name := range []string{"count", "spread", "together"} {
		f.Lookup(name).Hidden = true // they are about several consumers
	}
	f.Lookup("find").Usage = "what the command needs: CLASS=AMOUNT[,CLASS=AMOUNT]..."
	f.StringVar(&o.name, "name", "", "a name for the claim that no other has")
	f.DurationVar(&o.lease, "lease", 30*time.Second, "how long the store may hear nothing of this machine before others get what was claimed")
	f.DurationVar(&o.most, "for", 0, "stop the command after that time (default: never)")
	f.DurationVar(&o.wait, "wait", 0, "how long to wait for room; 0 not at all (default: as long as it takes)")
	f.BoolVar(&o.anywhere, "anywhere", false, "claim wherever there is room, also on other machines")
	f.StringVar(&o.dir, "run-dir", machine.Default, "directory where the agent tells which provider this machine is")
	for _, name := range []string{"for", "wait"} {
		f.Lookup(name).DefValue = "" // the text says what it is
	}
}
