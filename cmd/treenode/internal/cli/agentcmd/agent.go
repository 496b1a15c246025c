package agentcmd

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/agent"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/enforce"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/secret"
	"github.com/treenode/treenode/transport/wire"
)

const minInterval = time.Second

type agentOptions struct {
	agent.Config
	root   string
	dryRun bool
	// guard is the socket of the guard, if claims are enforced.
	guard string
}

func (o *agentOptions) system() agent.System {
	timeout := nvsmi.LongTimeout
	if o.Once && !o.dryRun {
		timeout = nvsmi.DefaultTimeout
	}
	return agent.LocalSystem(hardware.Root(o.root), o.RunDir, timeout)
}

// NewAgent returns the "agent" command.
func NewAgent() *cobra.Command {
	var o agentOptions
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Publish this host's hardware as a tree, and keep it up to date",
		Long: "Publish this host's CPUs, memory, NUMA nodes, devices and disks, and keep them up to date until SIGTERM.\n" +
			"Each pass sends only what changed, as one transaction.\n\n" +
			"What you set stays: reserved amounts, limits and ratios, names of devices, aggregates, providers that you\n" +
			"added below the host, classes other than those of hardware, and traits other than HW_ARCH_*, HW_CPU_*,\n" +
			"HW_NUMA_ROOT, HW_NIC_SRIOV, HW_NIC_OFFLOAD_RDMA, STORAGE_DISK_SSD, STORAGE_DISK_HDD and\n" +
			"CUSTOM_PCI_<vendor>_<device>. The agent adds the trait COMPUTE_NODE once, which marks a machine; if you\n" +
			"remove it, it is not added again.\n\n" +
			"Each GPU gets its model, memory and links as CUSTOM_GPU_* traits, from /proc, /sys and nvidia-smi. MIG\n" +
			"instances and AMD partitions replace their card. A GPU that a process uses without a claim is cordoned\n" +
			"until the process ends, and so is that of a job that has lost its claim. --dry-run shows what the agent\n" +
			"has read.\n\n" +
			"If the cluster misses three heartbeats, the host is silent: searches skip it until a\n" +
			"minute after the next heartbeat. A host that was published with --once never counts as silent. If a device is\n" +
			"gone, the agent removes it. If it is in use, or you gave it anything, the agent cordons it until it is\n" +
			"back.\n\n" +
			"The agent knows a host by its machine-id, name and hardware. If these contradict each other (a cloned\n" +
			"image, a reinstalled or renamed host), it changes nothing, names the conflicting provider, and suggests a\n" +
			"fix: --adopt takes over that provider with its claims; --identity and --host-name tell two hosts apart.",
		Example: "  treenode agent --endpoint 10.0.0.1:8778,10.0.0.2:8778\n  treenode agent --once --parent rack1\n" +
			"  treenode agent --once --adopt                # this host was reinstalled or renamed\n" +
			"  treenode agent --identity rack3-slot7        # its machine-id is that of another host\n" +
			"  treenode agent --ignore-program ollama,obs   # these don't block their GPU\n" +
			"  treenode agent --dry-run",
		Args:        cobra.NoArgs,
		Annotations: map[string]string{remote.KeepsState: ""},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if runtime.GOOS != "linux" && o.root == "/" {
				return cmdutil.Usagef("the agent needs Linux: it reads the hardware from /proc and /sys")
			}
			if o.Interval < minInterval {
				return cmdutil.Usagef("--interval: %v must be at least %v", o.Interval, minInterval)
			}
			if err := o.Ignored.Check(); err != nil {
				return cmdutil.Usagef("--ignore-program: %w", err)
			}
			warnOfUselessSettings(cmd, o.Ignored)
			s, err := session.Connect(cmd)
			if err != nil {
				return err
			}
			defer s.Close()
			if o.dryRun {
				return printDryRun(s, o)
			}
			if err := nameCluster(s, o.RunDir); err != nil {
				return err
			}
			return publish(cmd.Context(), s, o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.Once, "once", false, "publish once and exit")
	f.DurationVar(&o.Interval, "interval", time.Minute, "how often to read the hardware")
	f.StringVar(&o.HostName, "host-name", "", "name of the host's provider (default: the host's name)")
	f.StringVar(&o.Parent, "parent", "", "parent of the host's provider (default: the one it has; a new host is a root)")
	f.StringVar(&o.Identity, "identity", "", "text that identifies this host (default: its machine-id)")
	f.BoolVar(&o.Adopt, "adopt", false, "take over the provider that the cluster has for this host, even if it looks like another machine's")
	f.StringVar(&o.root, "root", "/", "directory in which to find /proc, /sys and /etc")
	f.StringSliceVar((*[]string)(&o.Ignored), "ignore-program", nil, "`names` or patterns of programs that may use a GPU without a claim; \"treenode run\" ignores them too")
	addRunDirFlags(f, &o)
	f.BoolVar(&o.dryRun, "dry-run", false, "only print what would be published, and details of each GPU")
	f.StringVar(&o.guard, "guard", "", "socket of the guard; \"treenode enforce\" sets it")
	f.Lookup("guard").Hidden = true
	return session.AddFlags(cmd)
}

// warnOfUselessSettings names the variables and patterns that have no effect. They are no errors, because an
// agent that does not start takes its host out of service.
func warnOfUselessSettings(cmd *cobra.Command, ignored hardware.Programs) {
	log := hclog.New(&hclog.LoggerOptions{Output: secret.Writer{Out: cmd.ErrOrStderr()}, DisableTime: true})
	cmdutil.WarnUnknownVariables(cmd, log)
	for _, pattern := range ignored {
		if strings.ContainsAny(pattern, "|;{}") || strings.IndexAny(pattern, "!^-") == 0 {
			log.Warn("--ignore-program takes this literally: separate names with commas; only *, ? and [...] are special", "name", pattern)
		}
	}
}

// nameCluster records the cluster in the run directory, so that "treenode run" can choose among a user's
// logins even while the cluster is down.
func nameCluster(s *session.Session, runDir string) error {
	c, err := s.MachineCluster()
	if err == nil && runDir != "" {
		_ = devicelock.Dir(runDir).PublishCluster(c) // the first pass reports a directory that can't be written
	}
	return err
}

// shareMembers adds the cluster's ID and the nodes' addresses to the record of nameCluster, and keeps them current until
// the context ends. Logins on this machine use them if the nodes that they know are gone.
func shareMembers(ctx context.Context, dir devicelock.Dir, own devicelock.Cluster, current func() *client.Client) {
	for tick := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		c := current()
		own.ID, own.Members = c.PinnedCluster(), c.Endpoints()
		slices.Sort(own.Members)
		recorded, _ := dir.Cluster() // an unreadable record is replaced
		if recorded.ID != own.ID || !slices.Equal(recorded.Members, own.Members) {
			_ = dir.PublishCluster(own) // each pass reports a directory that can't be written
		}
	}
}

// serveJobs admits the machine's jobs until the context ends, if claims are enforced.
func serveJobs(ctx context.Context, o agentOptions, current func() *client.Client) error {
	switch {
	case o.Once:
		return nil
	case o.guard == "":
		return enforce.RemoveStaleSocket(o.RunDir)
	}
	return (&enforce.Agent{RunDir: o.RunDir, Guard: o.guard, Root: hardware.Root(o.root), Client: current}).Start(ctx)
}

// publish publishes once or until the context ends.
func publish(ctx context.Context, s *session.Session, o agentOptions) error {
	var current atomic.Pointer[client.Client]
	current.Store(s.Client)
	if err := serveJobs(ctx, o, current.Load); err != nil {
		return fmt.Errorf("the socket for the enforcement of claims: %w", err)
	}
	if own, err := s.MachineCluster(); err == nil && o.RunDir != "" && !o.Once { // nameCluster has reported an error
		var sharing sync.WaitGroup
		defer sharing.Wait()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		sharing.Go(func() { shareMembers(ctx, devicelock.Dir(o.RunDir), own, current.Load) })
	}
	o.Reconnect = func() (*client.Client, error) {
		fresh, err := session.Connect(s.Cmd)
		if err != nil {
			return nil, err
		}
		current.Store(fresh.Client)
		s.Close()
		s.Client, s.Terms = fresh.Client, fresh.Terms
		return s.Client, nil
	}
	printed, problems := "", problemLog{out: s.Cmd.ErrOrStderr()}
	err := agent.Run(ctx, s.Client, o.Config, o.system(), agent.Events{
		Published: func(report agent.Report) error {
			problems.endPass()
			text := fmt.Sprint(report, report.Notes)
			if text == printed {
				return nil
			}
			printed = text
			return printReport(s, report)
		},
		Failed: func(err error) {
			printed = ""
			problems.addFailedPass(ctx, s, err)
			problems.endPass()
		},
		NotReported: problems.add,
	})
	if _, ok := errors.AsType[*hardware.OptionError](err); ok {
		return cmdutil.Usagef("%w", err)
	} else if err != nil {
		return explainHostConflict(s, err)
	}
	return nil
}

// printReport prints a report: a line of text, or of JSON.
func printReport(s *session.Session, r agent.Report) error {
	for _, note := range r.Notes {
		fmt.Fprintln(s.Cmd.ErrOrStderr(), "note:", treeview.Printable(note))
	}
	out := s.Cmd.OutOrStdout()
	if s.Format == "table" {
		_, err := fmt.Fprintln(out, treeview.Printable(r.String()))
		return err
	}
	shown := struct {
		Host      string   `json:"host"`
		UUID      string   `json:"uuid"`
		Created   int      `json:"created"`
		Changed   int      `json:"changed"`
		Removed   int      `json:"removed"`
		Index     uint64   `json:"index,omitempty"`
		RequestID string   `json:"request_id,omitempty"`
		Notes     []string `json:"notes,omitempty"`
	}{r.Host, r.UUID, r.Created, r.Changed, r.Removed, r.Index, r.RequestID, r.Notes}
	return s.Show(shown, nil)
}

// printDryRun prints the host's tree without contacting the cluster.
func printDryRun(s *session.Session, o agentOptions) error {
	s.StopProgress()
	stop := render.Progress(s.Cmd.ErrOrStderr(), "waiting for the GPU driver")
	m, err := o.system().Driver.Sample(s.Cmd.Context())
	if stop(); err != nil {
		return err
	}
	m.Ignore(o.Ignored)
	for _, note := range m.Notes {
		fmt.Fprintln(s.Cmd.ErrOrStderr(), "note:", treeview.Printable(note))
	}
	list, err := m.Providers(o.Options)
	if err != nil {
		return cmdutil.Usagef("%w", err)
	}
	list[0] = agent.Marked(list[0])
	if s.Format != "table" {
		return s.Show(wire.Populate{Providers: list}, nil)
	}
	providers := make([]wire.Provider, len(list))
	for i, p := range list {
		providers[i] = wire.Provider{UUID: p.UUID, Name: p.Name, Parent: p.Parent, Traits: p.Traits, Inventories: map[string]wire.InventoryUsage{}}
		for class, inventory := range p.Inventories {
			inventory.AllocationRatio = 1
			providers[i].Inventories[class] = wire.InventoryUsage{Inventory: inventory, Capacity: inventory.Total - inventory.Reserved}
		}
	}
	out := s.Cmd.OutOrStdout()
	if err := treeview.Tree(out, providers, treeview.Options{Traits: true, Colour: render.UseColor(out)}); err != nil {
		return err
	}
	return printGPUs(out, m)
}

// addRunDirFlags adds the flags for the run directory.
func addRunDirFlags(f *pflag.FlagSet, o *agentOptions) {
	f.StringVar(&o.RunDir, "run-dir", devicelock.Default, "directory that tells \"treenode run\" which provider this host is")
	f.BoolVar(&o.NoLocks, "no-locks", false, "create no device locks for \"treenode run\", because other software such as Nova "+
		"also uses the devices")
}
