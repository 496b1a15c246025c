package waiter

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
)

// This file lets the waiter connect to the cluster with the settings of "treenode submit".

// Connection is what decides which cluster a command reaches, and as whom.
type Connection struct {
	Flags []string `json:"Flags"`
	// Env has the variables that have a meaning for a connection. It may have a token.
	Env    []string `json:"Env"`
	RunDir string   `json:"RunDir"`
	// Cluster and User identify the stored login, if that is used. The user may log in elsewhere while the job waits.
	Cluster *devicelock.Cluster `json:"Cluster"`
	User    string              `json:"User"`
	// Token is what the token file had at the submission, if there is one. The file may get another user's token while the job waits.
	// An order of an earlier release lacks it. A waiter that finds another user's token then cannot start that job until it restarts.
	Token string `json:"Token,omitempty"`
}

// Client is a client for a Connection.
type Client struct {
	*client.Client
	// KeptToken is as in dispatch.Fleet.
	KeptToken func() string
}

// RunFlags returns the flags with which "treenode run" makes the same connection.
func (c *Connection) RunFlags() []string {
	// A stored order may have a flag with an empty value, which run rejects.
	return slices.DeleteFunc(append([]string{"--run-dir=" + c.RunDir}, c.Flags...), func(flag string) bool {
		_, value, hasValue := strings.Cut(flag, "=")
		return hasValue && value == ""
	})
}

func (c *Connection) key() string {
	text, _ := json.Marshal(c) // it has only strings
	return digest(text)
}

// clients shares one client among the jobs with the same Connection.
type clients struct {
	connect func(context.Context, *Connection, string) (*Client, error)

	mu    sync.Mutex
	byKey map[string]*sharedClient
}

type sharedClient struct {
	*client.Client

	keptToken func() string
	// release must be called once for each result of clients.get, when the client is no longer needed.
	release func()
	users   int

	// These caches save most of the requests in a loop of submissions; see admission.
	origins  recent[origin]
	machines recent[[]dispatch.Machine]
	accepted recent[bool]
}

// get returns the client for a connection. It stays open for a while after its last use. user is as for System.Connect.
func (cs *clients) get(ctx context.Context, c *Connection, user string) (*sharedClient, error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	key := c.key()
	shared := cs.byKey[key]
	if shared == nil {
		conn, err := cs.connect(ctx, c, user)
		if err != nil {
			return nil, err
		}
		shared = &sharedClient{Client: conn.Client, keptToken: conn.KeptToken}
		shared.release = func() { time.AfterFunc(recentFor, func() { cs.put(key) }) }
		cs.byKey[key] = shared
	}
	shared.users++
	return shared, nil
}

func (cs *clients) put(key string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	shared := cs.byKey[key]
	if shared.users--; shared.users == 0 {
		delete(cs.byKey, key)
		shared.Close()
	}
}
