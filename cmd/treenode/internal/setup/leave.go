package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/internal/memberfile"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

// leaveTimeout limits each request of Leave to the cluster.
const leaveTimeout = 15 * time.Second

// LeaveRequest says how a machine leaves its cluster.
type LeaveRequest struct {
	// Dir is the directory of "join --dir", or empty for systemd.
	Dir string
	// DeleteData also deletes the node's data and audit.
	DeleteData bool
	// Force leaves even if the other nodes are then no majority.
	Force bool
	// Logins are the caller's. The one for this machine's cluster is used, if it is an administrator's.
	Logins []login.Login
	// Report prints a line of progress.
	Report func(format string, args ...any)
}

// RefusalError means that a machine may not leave now. Nothing was changed.
type RefusalError struct{ error }

// departure is one call of Leave.
type departure struct {
	*Installation
	request LeaveRequest
	// hasNode is set if join has set up a node here. Any other node is not Leave's to touch.
	hasNode bool
	peers   peerSurvey
	// unsurveyed says why peers is empty, if the members could not be asked.
	unsurveyed error
	admin      *client.Client // nil without an administrator's login, or if the cluster does not answer
	// reachable is set if the cluster has answered with a leader. hasClaims is set if the host has claims
	// that are not jobs'.
	reachable, hasClaims bool
	remaining            []string
}

// Leave takes this machine out of its cluster and undoes join. It returns the commands that an
// administrator still has to run. After an error, it can be called again. The error may be a *RefusalError
// or ErrNotJoined.
func Leave(ctx context.Context, r LeaveRequest) (remaining []string, err error) {
	in, err := NewInstallation(nil, r.Dir, r.Report)
	if err != nil {
		return nil, err
	}
	in.Invitation, err = in.installedInvitation()
	if errors.Is(err, ErrNotJoined) && r.DeleteData && exists(in.keptCA()) && !in.running(ctx) {
		return nil, in.deleteData(ctx)
	}
	if err != nil {
		return nil, err
	}
	// While these locks are held, no job starts.
	locks, err := devicelock.Dir(in.Run).LockAll()
	if busy, ok := errors.AsType[*devicelock.BusyError](err); ok {
		return nil, in.refuseForJobs(busy.Holders)
	} else if err != nil {
		return nil, err
	}
	defer locks.Close()
	d := &departure{Installation: in, request: r}
	// An invitation for an agent does not end the node of an earlier one.
	options, err := readOptions(in.nodeOptions())
	if err != nil {
		return nil, err
	}
	d.hasNode = in.Invitation.Node != nil || hasBlock(options)
	if d.hasNode {
		d.peers, d.unsurveyed = in.surveyPeers(ctx)
	}
	if err := d.checkClaims(ctx); err != nil {
		return nil, err
	}
	if d.unsurveyed != nil && !r.Force && !d.worksWithoutNode(ctx) {
		return nil, &RefusalError{fmt.Errorf("cannot query the other nodes: %w\n%s", d.unsurveyed, forceAdvice)}
	}
	d.admin = d.connectAdmin(ctx)
	if d.admin != nil {
		defer d.admin.Close()
	}
	if err := d.removeMember(ctx); err != nil {
		return nil, err
	}
	if err := d.stop(ctx); err != nil {
		return d.remaining, err
	}
	d.removeHost(ctx)
	return d.remaining, d.uninstall(ctx)
}

const forceAdvice = "If you are shutting down the whole cluster, add --force"

func (in *Installation) refuseForJobs(jobs string) error {
	return &RefusalError{fmt.Errorf("jobs are running on this machine: %s\nTo let them finish and keep new jobs from starting, run: treenode drain %s", jobs, in.Invitation.Name)}
}

// agentEndpoints returns the nodes that the agent has learned, and then the others of the invitation.
func (in *Installation) agentEndpoints() []string {
	invited := Endpoints(in.Invitation.Nodes)
	return slices.Concat(memberfile.Load(memberfile.Path(in.AgentState, invited)).Nodes(invited))
}

// endpoints returns the API addresses of the nodes, also of those added since the invitation.
func (d *departure) endpoints() []string {
	all := d.agentEndpoints()
	for _, p := range d.peers.others {
		if address := strings.TrimPrefix(p.API, "https://"); address != "" && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// checkClaims refuses if the cluster knows of a job on this host. The locks don't show one that has none.
// A cluster that can't be asked prevents nothing, and the host's claims stay in it.
func (d *departure) checkClaims(ctx context.Context) error {
	l := d.Invitation.agentLogin()
	l.Endpoints = d.endpoints()
	agent, err := l.NewClient()
	if err != nil {
		return err
	}
	defer agent.Close()
	redial.Prepare(ctx, l.Endpoints...)
	ctx, cancel := context.WithTimeout(ctx, optionalCallTimeout)
	defer cancel()
	var users []string
	for c, err := range agent.ConsumersOf(ctx, client.ConsumerFilter{Below: d.Invitation.Name}) {
		if err != nil {
			d.reachable = client.IsRejected(err) // the administrator may have removed the host or its token
			return nil
		}
		if c.LeaseSeconds == 0 {
			d.hasClaims = true
		} else {
			users = append(users, c.User)
		}
	}
	d.reachable = true
	if len(users) > 0 {
		slices.Sort(users)
		return d.refuseForJobs("claims of " + strings.Join(slices.Compact(users), ", "))
	}
	return nil
}

// connectAdmin returns a client with one of the request's logins, or nil if none can administer this cluster.
func (d *departure) connectAdmin(ctx context.Context) *client.Client {
	i := slices.IndexFunc(d.request.Logins, func(l login.Login) bool { return l.CA == d.Invitation.CA })
	if i < 0 {
		return nil
	}
	l := d.request.Logins[i]
	l.Endpoints = d.endpoints()
	admin, err := l.NewClient(client.WithTimeout(leaveTimeout))
	if err != nil {
		return nil
	}
	redial.Prepare(ctx, l.Endpoints...)
	ctx, cancel := context.WithTimeout(ctx, optionalCallTimeout)
	defer cancel()
	if _, err := admin.Users(ctx); err != nil {
		admin.Close()
		return nil
	}
	return admin
}

func (d *departure) isLastNode() bool {
	if !d.hasNode || d.unsurveyed != nil || len(d.peers.others) > 0 {
		return false
	}
	invitedAlone := d.Invitation.Node != nil && len(d.Invitation.Nodes) == 1
	return d.peers.self.name != "" || invitedAlone
}

// worksWithoutNode reports whether the cluster has answered although the node does not run.
func (d *departure) worksWithoutNode(ctx context.Context) bool { return d.reachable && !d.running(ctx) }

// removeMember removes the node from the cluster if there is a login for that. Otherwise it makes sure
// that the cluster works without the node, which stays a member.
func (d *departure) removeMember(ctx context.Context) error {
	name := d.Invitation.Name
	switch {
	case !d.hasNode:
		return nil
	case d.isLastNode():
		d.Report("%s is the last node, so the cluster no longer exists. Run \"treenode leave\" on the cluster's other machines too.\n"+
			"Before you run \"treenode init\" again, move the directory with the old CA keys away, and run \"treenode login --forget\".", name)
		return nil
	case d.admin != nil:
		err := d.admin.RemoveMember(ctx, name)
		switch code := client.CodeOf(err); {
		case err == nil || code == wire.CodeMemberNotFound:
			d.Report("Removed the node %s from the cluster.", name)
			return nil
		case d.request.Force:
		case code == wire.CodeLastVoter:
			return &RefusalError{fmt.Errorf("%w\n%s", Brief(err), forceAdvice)}
		default:
			return fmt.Errorf("the node was not removed from the cluster: %w", Brief(err))
		}
	case d.request.Force, d.peers.dispensable, d.peers.self.NonVoter, d.peers.self.name == "", d.worksWithoutNode(ctx):
	case len(d.peers.absent()) > 0:
		return &RefusalError{fmt.Errorf("the other nodes would have no majority: %s\nBring the missing nodes back first. %s", strings.Join(d.peers.absent(), ", "), forceAdvice)}
	default:
		return &RefusalError{fmt.Errorf("the other nodes would have no majority while %s is still a member\nAn administrator has to remove it first: treenode cluster remove %[1]s", name)}
	}
	if !errors.Is(d.peers.self.err, errNotMember) {
		d.remaining = append(d.remaining, "treenode cluster remove "+name)
	}
	return nil
}

// removeHost removes the host and its agent's token from the cluster, or else notes the commands for that.
func (d *departure) removeHost(ctx context.Context) {
	if d.isLastNode() {
		return
	}
	name := d.Invitation.Name
	for _, step := range []struct {
		what, command string
		gone          wire.Code
		do            func() (wire.Result, error)
	}{
		{"the host " + name, "treenode provider remove " + name + " --subtree", wire.CodeProviderNotFound,
			func() (wire.Result, error) { return d.admin.RemoveSubtree(ctx, name) }},
		{"its agent's token", "treenode user remove " + usertoken.AgentName(name), wire.CodeUserNotFound,
			func() (wire.Result, error) { return d.admin.RemoveUser(ctx, usertoken.AgentName(name), false) }},
	} {
		if d.admin != nil {
			_, err := step.do()
			if err == nil || client.CodeOf(err) == step.gone {
				d.Report("Removed %s from the cluster.", step.what)
				continue
			}
			d.Report("Could not remove %s: %v", step.what, Brief(err))
		}
		if d.hasClaims && step.gone == wire.CodeProviderNotFound {
			d.remaining = append(d.remaining, "treenode drain "+name)
		}
		d.remaining = append(d.remaining, step.command)
	}
}
