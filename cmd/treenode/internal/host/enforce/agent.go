package enforce

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/host/guard"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// MaxRequestsPerUser limits a user's open requests, so that no user can keep the agent from serving the others.
	MaxRequestsPerUser = 8
	// clusterTimeout is long enough for an election.
	clusterTimeout = 15 * time.Second
	// sweepInterval is how often the guard looks for abandoned jobs. The guard cannot wait for the next job's request, because
	// an abandoned job's device locks keep the next job from sending a request.
	sweepInterval = 5 * time.Second
)

// Agent serves the jobs of a machine on which claims are enforced.
type Agent struct {
	RunDir string
	// Guard is the path of the guard's socket.
	Guard string
	Root  hardware.Root
	// Client returns the agent's present client.
	Client func() *client.Client

	mu       sync.Mutex
	requests map[uint32]int // by user ID

	driverMu sync.Mutex
	smi      nvsmi.Runner
	// reading is the latest result of nvidia-smi, which was started at readAt.
	reading *driverResult
	readAt  time.Time
}

// Start creates the socket, and serves it until the context ends. The socket's file is not removed.
func (a *Agent) Start(ctx context.Context) error {
	// A job that found no socket would start unconfined, so the previous socket is replaced atomically.
	path := SocketPath(a.RunDir)
	temp := path + ".new"
	_ = os.Remove(temp) // ListenUnix reports a file that remains
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: temp})
	if err != nil {
		return err
	}
	if err := errors.Join(os.Chmod(temp, 0o666), os.Rename(temp, path)); err != nil { //nolint:gosec // every user has jobs
		return errors.Join(err, listener.Close())
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	a.requests = map[uint32]int{}
	go func() {
		for ctx.Err() == nil {
			if conn, err := listener.AcceptUnix(); err == nil {
				go func() { guard.Respond(conn, a.serve(ctx, conn)) }()
			} else {
				time.Sleep(retryInterval) // the process may have run out of file descriptors
			}
		}
	}()
	go func() {
		for ; ctx.Err() == nil; time.Sleep(sweepInterval) {
			a.askGuard(ctx, guard.Request{Op: guard.OpSweep}) // jobs and "treenode enforce" report a guard that fails
		}
	}()
	return nil
}

// RemoveStaleSocket ends enforcement for the jobs of a run directory, unless another agent serves them.
func RemoveStaleSocket(runDir string) error {
	if !isOn(runDir) {
		return nil
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: SocketPath(runDir)})
	if errors.Is(err, syscall.ECONNREFUSED) {
		return os.Remove(SocketPath(runDir))
	} else if err == nil {
		return conn.Close()
	}
	return nil // the socket belongs to another user
}

func failure(err error) response { return response{Error: err.Error()} }

// countRequests changes the number of a user's open requests, and returns the new number.
func (a *Agent) countRequests(uid uint32, change int) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.requests[uid] += change
	return a.requests[uid]
}

func (a *Agent) serve(ctx context.Context, conn *net.UnixConn) response {
	pid, uid, err := guard.Peer(conn)
	if err != nil {
		return failure(err)
	}
	defer a.countRequests(uid, -1)
	if a.countRequests(uid, 1) > MaxRequestsPerUser {
		return response{Error: "you have too many open requests to the agent", Busy: true}
	}
	req, err := guard.Receive[request](conn)
	if err != nil {
		return failure(err)
	}
	order := guard.Request{Op: req.Op, PID: pid, UID: uid, Claim: req.Claim}
	switch req.Op {
	case opDriver:
		return response{Driver: a.queryDriver(ctx)}
	case guard.OpKill, guard.OpStatus:
	case guard.OpReturn:
		// A scope that still exists has its filter, so this works without the cluster.
		if resp := a.askGuard(ctx, guard.Request{Op: req.Op, PID: pid, UID: uid}); !resp.NeedsClaim {
			return resp
		}
		if err := a.addClaim(ctx, &order); err != nil {
			return failure(err)
		}
	case guard.OpProbe, guard.OpAdmit:
		if err := a.addClaim(ctx, &order); err != nil {
			// An exempt caller gets nothing, so it needs no claim. In a container, its login may have any name.
			if resp := a.askGuard(ctx, guard.Request{Op: guard.OpProbe, PID: pid, UID: uid}); resp.Exempt != "" {
				return resp
			}
			return failure(err)
		}
	default:
		return failure(fmt.Errorf("unknown operation %q", req.Op))
	}
	return a.askGuard(ctx, order)
}

func (a *Agent) askGuard(ctx context.Context, req guard.Request) response {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	resp, err := guard.Call[guard.Response](ctx, a.Guard, req)
	if err != nil {
		resp.Error = "the service treenode-guard does not respond: " + err.Error()
	}
	return response{Response: resp, Down: err != nil}
}

// queryDriver returns a reading that has begun after the call. Callers that wait together share one reading.
func (a *Agent) queryDriver(ctx context.Context) *driverResult {
	asked := time.Now()
	a.driverMu.Lock()
	defer a.driverMu.Unlock()
	if !a.readAt.After(asked) {
		a.readAt = time.Now()
		report, err := a.smi.Query(ctx)
		a.Root.DropArguments(report)
		a.reading = newDriverResult(report, err)
	}
	return a.reading
}

// addClaim checks that a request's claim belongs to the request's user, and adds the claim's resources on this machine to
// the request. A probe fails in the same cases as an admission, but its claim may still have the login of the machine that
// offers it.
func (a *Agent) addClaim(ctx context.Context, order *guard.Request) error {
	if id, err := uuid.Parse(order.Claim); err != nil || id.String() != order.Claim {
		return errors.New("the claim must be given by its UUID")
	}
	host, err := devicelock.Dir(a.RunDir).Host()
	if err != nil {
		return err
	} else if host == "" {
		return errors.New("the agent has not published this machine yet")
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	claim, err := a.findClaim(ctx, host, order.Claim)
	if err != nil {
		return err
	}
	uid := fmt.Sprint(order.UID)
	if login := hardware.UserName(uid); login == uid {
		return fmt.Errorf("the agent finds no name for the user ID %s", uid)
	} else if order.Op != guard.OpProbe && !isOf(claim, login) {
		return fmt.Errorf("the claim %s is not for the login %s", claim.UUID, login)
	}
	subtree, err := a.Client().Subtree(ctx, host)
	if err != nil {
		return fmt.Errorf("the agent cannot read this machine's providers: %w", err)
	}
	var local []devicelock.Claimed
	for _, allocation := range claim.Allocations {
		if i := slices.IndexFunc(subtree.Providers, func(p wire.Provider) bool { return p.UUID == allocation.Provider }); i >= 0 {
			local = append(local, devicelock.Claimed{Provider: subtree.Providers[i], Amounts: allocation.Resources})
			order.MemoryBytes += uint64(allocation.Resources["MEMORY_MB"]) << 20 //nolint:gosec // amounts are positive
		}
	}
	order.Minors, err = minorsOf(local, a.Root.NVIDIACards())
	return err
}

// findClaim lists the host's claims, because an agent may not ask for a single claim.
func (a *Agent) findClaim(ctx context.Context, host, id string) (wire.Consumer, error) {
	for claim, err := range a.Client().ConsumersOf(ctx, client.ConsumerFilter{Below: host}) {
		if err != nil {
			return claim, fmt.Errorf("the agent cannot read the claim: %w", err)
		} else if claim.UUID == id {
			return claim, nil
		}
	}
	return wire.Consumer{}, fmt.Errorf("this machine has no claim %s", id)
}

// isOf reports whether a claim records a login name, or belongs to the user of that name. A user may be unable to
// record the login on a claim that an administrator has made.
func isOf(claim wire.Consumer, login string) bool {
	if claim.Details != nil && claim.Details.Login == login {
		return true
	}
	return claim.User == login && !slices.Contains(claim.Unset, wire.UnsetUser)
}

// minorsOf returns the device numbers of the claimed NVIDIA GPUs. A MIG instance has the number of its card.
func minorsOf(claimed []devicelock.Claimed, cards []hardware.NVIDIACard) (minors []int, _ error) {
	gpus, err := gpuenv.FromClaim(claimed)
	if err != nil {
		return nil, err
	}
	for _, g := range gpus {
		address, isNVIDIA := g.NVIDIAAddress()
		if !isNVIDIA {
			continue
		}
		i := slices.IndexFunc(cards, func(c hardware.NVIDIACard) bool { return c.Address == address })
		if i < 0 {
			return nil, fmt.Errorf("the driver has no device file for %s", g.Name)
		}
		minors = append(minors, cards[i].Minor)
	}
	return minors, nil
}
