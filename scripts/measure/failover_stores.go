package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"

	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

// A failoverStore is a cluster whose nodes can fail. The exported methods are as in stage.Cluster.
type failoverStore interface {
	Leader(ctx context.Context) (int, error)
	Start(node int) error
	Pause(node int) error
	Resume(node int) error
	kill(node int) error
	// write makes one attempt to store something new.
	write(ctx context.Context, node int) error
	// lock makes one attempt to take a new lock, with the requests of the store's Go client.
	lock(ctx context.Context, node int) error
}

// lockLeaseSeconds is the lease of a lock. Nobody renews or releases it.
const lockLeaseSeconds = 10

type treenodeStore struct{ *stage.Cluster }

func (s treenodeStore) kill(node int) error { return s.Kill(node) }

func (s treenodeStore) write(ctx context.Context, node int) error {
	_, err := postOnce(ctx, s.Endpoint(node)+"/v1/providers", fmt.Sprintf(`{"name": %q}`, rand.Text()))
	return err
}

// lock creates a lock, and claims it through the queue.
func (s treenodeStore) lock(ctx context.Context, node int) error {
	return s.claimNew(ctx, node, "CUSTOM_LOCK")
}

// claim makes a claim that may wait, but does not have to. Unlike a lock, a new leader delays it unless the queue was empty.
func (s treenodeStore) claim(ctx context.Context, node int) error {
	return s.claimNew(ctx, node, "VCPU")
}

// claimNew creates a provider with one unit of a class, and claims that through the queue.
func (s treenodeStore) claimNew(ctx context.Context, node int, class string) error {
	name, url := "p_"+rand.Text(), s.Endpoint(node)+"/v1/"
	create := fmt.Sprintf(`{"ops": [{"populate": {"providers": [{"name": %q, "inventories": {%q: {"total": 1}}}]}}]}`, name, class)
	if _, err := postOnce(ctx, url+"txn", create); err != nil {
		return err
	}
	for ticket := ""; ; {
		body, err := postOnce(ctx, url+"claims", fmt.Sprintf(`{"find": {"question": {"below": %q, "groups": [{"resources": {%q: 1}}]},
			"lease_seconds": %d, "wait_seconds": 60, "ticket": %q}}`, name, class, lockLeaseSeconds, ticket))
		if err != nil {
			return err
		}
		var result wire.Result
		if err := json.Unmarshal(body, &result); err != nil || result.Waiting == nil {
			return err
		}
		ticket = result.Waiting.Ticket
	}
}

// lock gets a lease, and takes a lock with it.
func (c *etcdCluster) lock(ctx context.Context, node int) error {
	body, err := postOnce(ctx, c.endpoints[node]+"/v3/lease/grant", fmt.Sprintf(`{"TTL": %d}`, lockLeaseSeconds))
	if err != nil {
		return err
	}
	var lease struct{ ID string }
	if err := json.Unmarshal(body, &lease); err != nil {
		return err
	}
	name := base64.StdEncoding.EncodeToString([]byte(rand.Text()))
	_, err = postOnce(ctx, c.endpoints[node]+"/v3/lock/lock", fmt.Sprintf(`{"name": %q, "lease": %q}`, name, lease.ID))
	return err
}

func (c *etcdCluster) Pause(node int) error  { return c.members[node].Process.Signal(syscall.SIGSTOP) }
func (c *etcdCluster) Resume(node int) error { return c.members[node].Process.Signal(syscall.SIGCONT) }
func (c *etcdCluster) kill(node int) error   { return c.members[node].Process.Kill() }
func (c *etcdCluster) Start(node int) error  { return c.start(node) }

func (c *etcdCluster) write(ctx context.Context, node int) error {
	key := base64.StdEncoding.EncodeToString([]byte(rand.Text()))
	_, err := postOnce(ctx, c.endpoints[node]+"/v3/kv/put", fmt.Sprintf(`{"key": %q}`, key))
	return err
}

func (c *etcdCluster) Leader(ctx context.Context) (int, error) {
	for node, endpoint := range c.endpoints {
		body, err := postOnce(ctx, endpoint+"/v3/maintenance/status", "{}")
		if err != nil {
			return 0, err
		}
		var status struct {
			Leader string `json:"leader"`
			Header struct {
				Member string `json:"member_id"`
			} `json:"header"`
		}
		if err := json.Unmarshal(body, &status); err != nil {
			return 0, err
		}
		if status.Leader == status.Header.Member {
			return node, nil
		}
	}
	return 0, errors.New("etcd has no leader")
}

// postOnce returns the body of a successful response that arrives within writeTimeout.
func postOnce(ctx context.Context, url, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // it was only read
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s: %s", url, resp.Status)
	}
	return io.ReadAll(resp.Body)
}
