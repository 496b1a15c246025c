package stage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/local"
)

// Config describes a fleet.
type Config struct {
	// Program is the path of treenode.
	Program string
	// Dir is for data and logs. It must exist.
	Dir string
	// Nodes is the number of initial members. Spare nodes also get addresses, and join when started.
	Nodes, Spare int
	// Loopback uses plain processes even if namespaces are available.
	Loopback bool
	// Disks gives every node a file system of its own.
	Disks bool
	// MemoryBytes limits each node's memory with a cgroup of its own; 0 means no limit. It needs root.
	MemoryBytes int64
	// Delay is added to every packet between nodes, except while Shape is in effect. It needs Wires.
	Delay time.Duration
	// Args are extra flags for every node.
	Args []string
	// ArgsOf returns further flags for one node, given its data directory. Optional.
	ArgsOf func(node int, dataDir string) []string
	// Client holds extra options, such as a token, for the client that StartCluster creates.
	Client []client.Option
}

// killTimeout limits the wait for a killed node to exit.
const killTimeout = 30 * time.Second

// logTailBytes is how much of a log LogTail returns.
const logTailBytes = 16 << 10

// network assigns addresses to nodes and injects network faults.
type network interface {
	can() error
	// addresses returns the API and peer addresses as host:port.
	addresses(node int) (api, peer string)
	// wrap returns a command line that runs args in the node's network.
	wrap(node int, args []string) []string
	// rules replaces the packet drop rules: for each node, nftables expressions that match incoming packets.
	rules(drops map[int][]string) error
	canShape() error
	shape(Wire) error
	traffic() Traffic
	close() error
}

// disks holds the data directories.
type disks interface {
	can() error
	dir(node int) string
	powerCut(node int) error
	// remount makes a stopped node's disk usable after a power cut.
	remount(node int) error
	fill(node int, leaveBytes int64) error
	free(node int) error
	hang(node int) error
	unhang(node int) error
	readOnly(node int) error
	// repair checks and remounts a stopped node's disk.
	repair(node int) error
	close() error
}

// Started begins the marker line that is written to a node's log before each start.
const Started = "--- started"

// Processes is a Fleet of processes on this machine.
type Processes struct {
	config Config
	net    network
	disks  disks
	memory memoryGroups
	nodes  []*local.Node

	drops      map[int][]string // see network.rules
	poweredOff map[int]bool     // nodes that PowerCut killed and that have not been started since
	tracers    map[int]*exec.Cmd
}

// Open creates a fleet without starting any node.
func Open(c Config) (Fleet, error) {
	return openProcesses(c)
}

func openProcesses(c Config) (*Processes, error) {
	p := &Processes{
		config: c, nodes: make([]*local.Node, c.Nodes+c.Spare),
		drops: map[int][]string{}, poweredOff: map[int]bool{}, tracers: map[int]*exec.Cmd{},
	}
	var err error
	if reason := namespacesUnsupported(); c.Loopback || reason != "" {
		if c.Loopback {
			reason = "plain processes were requested"
		}
		p.net, err = openLoopback(len(p.nodes), reason)
	} else {
		p.net, err = openNamespaces(len(p.nodes))
	}
	if err != nil {
		return nil, err
	}
	if c.Disks {
		p.disks, err = openLoopDisks(c.Dir, len(p.nodes))
	} else {
		p.disks = plainDisk{c.Dir}
	}
	if err != nil {
		return nil, errors.Join(err, p.net.close())
	}
	p.configureNodes()
	if c.MemoryBytes > 0 {
		if err := p.memory.create(len(p.nodes), c.MemoryBytes); err != nil {
			return nil, errors.Join(err, p.Close())
		}
	}
	if err := p.Shape(Wire{Delay: c.Delay}); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// configureNodes sets each node's addresses, directory and command line.
func (p *Processes) configureNodes() {
	join := make([]string, len(p.nodes))
	for i := range p.nodes {
		_, join[i] = p.net.addresses(i)
	}
	for i := range p.nodes {
		api, peer := p.net.addresses(i)
		n := &local.Node{
			ID: p.Name(i), API: api, Peer: peer, Dir: p.disks.dir(i), Join: join, Binary: p.config.Program,
			Args:    append([]string{"--insecure-listen"}, p.config.Args...),
			Wrap:    func(args []string) []string { return p.memory.wrap(i, p.net.wrap(i, args)) },
			LogFile: filepath.Join(p.config.Dir, p.Name(i)+".log"),
		}
		if p.config.ArgsOf != nil {
			n.Args = append(n.Args, p.config.ArgsOf(i, n.Dir)...)
		}
		if i < p.config.Nodes {
			n.Expect = p.config.Nodes
		}
		p.nodes[i] = n
	}
}

// Can implements Fleet.
func (p *Processes) Can(a Ability) error {
	switch a {
	case Network:
		return p.net.can()
	case Wires:
		return p.net.canShape()
	case Disk:
		return p.disks.can()
	case Memory:
		if p.config.MemoryBytes == 0 {
			return &UnsupportedError{Memory, "the nodes have no cgroups of their own"}
		}
		return nil
	case Trace:
		if reason := TraceUnsupported(); reason != "" {
			return &UnsupportedError{Trace, reason}
		}
		return nil
	}
	return &UnsupportedError{a, "there is no such ability"}
}

// Len implements Fleet.
func (p *Processes) Len() int { return len(p.nodes) }

// Name implements Fleet.
func (p *Processes) Name(node int) string { return fmt.Sprintf("n%d", node+1) }

// Endpoint implements Fleet.
func (p *Processes) Endpoint(node int) string {
	if slices.Contains(p.config.Args, "--tls-cert") {
		return "https://" + p.nodes[node].API
	}
	return "http://" + p.nodes[node].API
}

// Peer implements Fleet.
func (p *Processes) Peer(node int) string { return p.nodes[node].Peer }

// DataDir implements Fleet.
func (p *Processes) DataDir(node int) string { return p.nodes[node].Dir }

// PID implements Fleet.
func (p *Processes) PID(node int) int {
	if !p.Running(node) {
		return 0
	}
	return p.nodes[node].PID()
}

// StartWith implements Fleet.
func (p *Processes) StartWith(node int, program string, env ...string) error {
	if program == "" {
		program = p.config.Program
	}
	p.nodes[node].Use(program, env...)
	return p.Start(node)
}

// Start implements Fleet.
func (p *Processes) Start(node int) error {
	if p.Running(node) {
		return fmt.Errorf("%s is already running", p.Name(node))
	}
	if p.poweredOff[node] {
		delete(p.poweredOff, node)
		if err := p.disks.remount(node); err != nil {
			return err
		}
	}
	log, err := os.OpenFile(p.nodes[node].LogPath(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	fmt.Fprintf(log, Started+" %s\n", time.Now().Format(time.RFC3339Nano))
	if err := log.Close(); err != nil {
		return err
	}
	return p.nodes[node].Start()
}

// Running implements Fleet.
func (p *Processes) Running(node int) bool { return p.nodes[node].Running() }

// Exited implements Fleet.
func (p *Processes) Exited(node int) <-chan struct{} { return p.nodes[node].Exited() }

// Log implements Fleet.
func (p *Processes) Log(node int) (string, error) {
	b, err := os.ReadFile(p.nodes[node].LogPath())
	return string(b), err
}

// LogTail implements Fleet.
func (p *Processes) LogTail(node int) string {
	f, err := os.Open(p.nodes[node].LogPath())
	if err != nil {
		return err.Error()
	}
	defer f.Close() //nolint:errcheck // it was only read
	if size, err := f.Seek(0, io.SeekEnd); err == nil {
		_, _ = f.Seek(max(0, size-logTailBytes), io.SeekStart)
	}
	b, err := io.ReadAll(f)
	if err != nil {
		return err.Error()
	}
	return string(b)
}

func (p *Processes) signal(node int, s syscall.Signal) error {
	if !p.Running(node) {
		return fmt.Errorf("%s is not running", p.Name(node))
	}
	return p.nodes[node].Signal(s)
}

// Kill implements Fleet.
func (p *Processes) Kill(nodes ...int) error {
	var failed error
	for _, node := range nodes {
		failed = errors.Join(failed, p.nodes[node].Signal(syscall.SIGKILL))
	}
	for _, node := range nodes {
		select {
		case <-p.Exited(node):
		case <-time.After(killTimeout):
			failed = errors.Join(failed, fmt.Errorf("%s is still running %v after SIGKILL", p.Name(node), killTimeout))
		}
	}
	return failed
}

// Stop implements Fleet.
func (p *Processes) Stop(ctx context.Context, node int) error {
	if !p.Running(node) {
		return fmt.Errorf("%s is not running", p.Name(node))
	}
	code, err := p.nodes[node].Terminate(ctx)
	if err == nil && code != 0 {
		err = &ExitError{Node: p.Name(node), Code: code}
	}
	return err
}

// Pause implements Fleet.
func (p *Processes) Pause(node int) error { return p.signal(node, syscall.SIGSTOP) }

// Resume implements Fleet.
func (p *Processes) Resume(node int) error { return p.signal(node, syscall.SIGCONT) }

// Wipe implements Fleet.
func (p *Processes) Wipe(node int) error {
	if p.Running(node) {
		return fmt.Errorf("%s is running", p.Name(node))
	}
	return os.RemoveAll(p.DataDir(node))
}

// Move implements Fleet.
func (p *Processes) Move(node int) error {
	n := p.nodes[node]
	host, _, err := net.SplitHostPort(n.Peer)
	if err != nil {
		return err
	}
	ports, err := local.FreePorts(1)
	if err != nil {
		return err
	}
	n.Peer = net.JoinHostPort(host, strconv.Itoa(ports[0]))
	n.Join[node] = n.Peer // all nodes share the slice
	return nil
}

// PowerCut implements Fleet.
func (p *Processes) PowerCut(nodes ...int) error {
	for _, node := range nodes {
		if err := p.disks.powerCut(node); err != nil {
			return err
		}
		p.poweredOff[node] = true
	}
	// A node that noticed the failure may have exited already.
	return p.Kill(slices.DeleteFunc(slices.Clone(nodes), func(n int) bool { return !p.Running(n) })...)
}

// Fill implements Fleet.
func (p *Processes) Fill(node int, leaveBytes int64) error { return p.disks.fill(node, leaveBytes) }

// Free implements Fleet.
func (p *Processes) Free(node int) error { return p.disks.free(node) }

// Hang implements Fleet.
func (p *Processes) Hang(node int) error { return p.disks.hang(node) }

// Unhang implements Fleet.
func (p *Processes) Unhang(node int) error { return p.disks.unhang(node) }

// ReadOnly implements Fleet.
func (p *Processes) ReadOnly(node int) error { return p.disks.readOnly(node) }

// Repair implements Fleet.
func (p *Processes) Repair(node int) error {
	if p.Running(node) {
		return fmt.Errorf("%s is running", p.Name(node))
	}
	return p.disks.repair(node)
}

// FailSyncs implements Fleet.
func (p *Processes) FailSyncs(node int) error { return p.traceSyncs(node, "error=EIO") }

// DelaySyncs implements Fleet.
func (p *Processes) DelaySyncs(node int, delay time.Duration) error {
	return p.traceSyncs(node, fmt.Sprintf("delay_enter=%d", delay.Microseconds()))
}

func (p *Processes) traceSyncs(node int, fault string) error {
	if err := p.Can(Trace); err != nil {
		return err
	}
	if !p.Running(node) {
		return fmt.Errorf("%s is not running", p.Name(node))
	}
	tracer, err := traceSyncs(p.PID(node), fault)
	if err != nil {
		return err
	}
	p.tracers[node] = tracer
	return nil
}

// Sync implements Fleet.
func (p *Processes) Sync(node int) error {
	tracer := p.tracers[node]
	if tracer == nil {
		return nil
	}
	delete(p.tracers, node)
	return stopTracing(tracer)
}

// Close implements Fleet.
func (p *Processes) Close() error {
	var running []int
	var failed error
	for i := range p.nodes {
		failed = errors.Join(failed, p.Sync(i), p.Unhang(i))
		if p.Running(i) {
			running = append(running, i)
		}
	}
	return errors.Join(failed, p.Kill(running...), p.memory.close(), p.disks.close(), p.net.close())
}
