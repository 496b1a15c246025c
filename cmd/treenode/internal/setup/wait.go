package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

const (
	pollInterval  = 100 * time.Millisecond
	probeTimeout  = 2 * time.Second
	maxProbeBytes = 64 << 10
)

// errNotReady marks the response of a node that runs and is not ready.
var errNotReady = errors.New("not ready")

// Wait blocks until the node, if any, is ready and the agent has published the machine. If
// the cluster can't be founded because other nodes do not run yet, it returns those nodes
// at once. Otherwise it removes the founding credentials from the machine.
func (in *Installation) Wait(ctx context.Context) (missing []Node, err error) {
	web, err := in.Invitation.probeClient()
	if err != nil {
		return nil, err
	}
	defer web.CloseIdleConnections()
	if in.Invitation.Node != nil {
		err := poll(ctx, func() error {
			err := probe(ctx, web, in.Invitation.Self())
			if errors.Is(err, errNotReady) {
				if missing = in.missingFounders(ctx, web); len(missing) > 0 {
					return nil
				}
			}
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("the node is installed, but is not ready yet and keeps trying: %w%s%s", err, in.portAdvice(ctx), in.journal(ctx, nodeService))
		}
		if len(missing) > 0 {
			return missing, nil
		}
	}
	l := in.Invitation.agentLogin()
	l.Endpoints = in.agentEndpoints()
	agent, err := l.NewClient()
	if err != nil {
		return nil, err
	}
	defer agent.Close()
	err = poll(ctx, func() error { return in.checkPublished(ctx, agent) })
	if err != nil {
		return nil, fmt.Errorf("the agent is installed, but is not ready yet and keeps trying: %w%s", err, in.journal(ctx, agentService))
	}
	return nil, in.forgetFounding()
}

// checkPublished returns nil once the run directory names this machine's provider. It asks the
// cluster, because an agent of an earlier setup may have left the file.
func (in *Installation) checkPublished(ctx context.Context, agent *client.Client) error {
	host, err := devicelock.Dir(in.Run).Host()
	if err != nil {
		return err
	}
	p, err := agent.Provider(ctx, in.Invitation.Name)
	otherMachine := err == nil && p.UUID != host
	if client.CodeOf(err) == wire.CodeProviderNotFound || otherMachine {
		return errors.New("this machine has not been published as a provider")
	}
	return Brief(err)
}

// portAdvice names the ports that may keep a node from becoming ready, after a newline. It returns "" if the
// node has no peers.
func (in *Installation) portAdvice(ctx context.Context) string {
	nodes := in.Invitation.Nodes
	if len(nodes) == 1 {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
	defer cancel()
	closed := make([]string, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			if conn, err := new(redial.Dialer).DialContext(ctx, "tcp", n.Peer()); err != nil {
				closed[i] = fmt.Sprintf("\nThe peer port of %s, %s, is closed: the node is not running, or a firewall blocks it.", n.Name, n.Peer())
			} else {
				_ = conn.Close() // nothing was sent
			}
		})
	}
	wg.Wait()
	return strings.Join(closed, "") + fmt.Sprintf("\nThis machine's firewall must let the other nodes reach TCP port %d.", in.Invitation.Self().Port+1) +
		"\nIf the other nodes' certificates have expired, invite those nodes too.\n" + recoverAdvice
}

func (in *Installation) journal(ctx context.Context, s service) string {
	if in.dir != "" {
		return ""
	}
	return s.journal(ctx)
}

// missingFounders returns the founding nodes that do not respond, as long as this node
// belongs to no cluster.
func (in *Installation) missingFounders(ctx context.Context, web *http.Client) []Node {
	if id, err := datadir.ReadAny(in.Data); !in.Invitation.Founds() || err != nil || id.ClusterID != "" {
		return nil
	}
	nodes := slices.Clone(in.Invitation.Nodes)
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			if err := probe(ctx, web, n); err == nil || errors.Is(err, errNotReady) || n.Name == in.Invitation.Name {
				nodes[i] = Node{}
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(nodes, func(n Node) bool { return n == Node{} })
}

// probeClient returns a client for probe.
func (inv *Invitation) probeClient() (*http.Client, error) {
	config, err := inv.agentLogin().TLSConfig()
	if err != nil {
		return nil, err
	}
	return &http.Client{Timeout: probeTimeout, Transport: &http.Transport{DialContext: new(redial.Dialer).DialContext, TLSClientConfig: config}}, nil
}

// probe returns nil if the node is ready.
func probe(ctx context.Context, web *http.Client, n Node) error {
	redial.Prepare(ctx, n.API())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+n.API()+"/readyz", http.NoBody)
	if err != nil {
		return err
	}
	resp, err := web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // only read
	var ready wire.Ready
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxProbeBytes)).Decode(&ready); err != nil {
		ready.Reason = resp.Status
	}
	if resp.StatusCode != http.StatusOK {
		if ready.TroubleCode != "" {
			ready.Reason += "\nRemedy: " + diagnosis.Remedy(ready.TroubleCode, ready.Reason)
		}
		return fmt.Errorf("%w: %s", errNotReady, ready.Reason)
	}
	return nil
}

// poll calls check until it succeeds or ctx ends. It then returns the last error that the
// end of ctx did not cause.
func poll(ctx context.Context, check func() error) error {
	var last error
	for {
		err := check()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		if !sleep.For(ctx, pollInterval) {
			return last
		}
	}
}
