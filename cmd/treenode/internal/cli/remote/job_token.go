package remote

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/reread"
	"github.com/treenode/treenode/transport/wire"
)

// This file decides whether a job follows its token file. A job belongs to the user who has submitted it. If the file gets
// another user's token, as when authentication is turned on, the job would lose its claim and its record with that token.

// whoAmITimeout limits the request for the owner of a token.
const whoAmITimeout = 5 * time.Second

type jobKey struct{}

// Job is what a job knows from an earlier connection. Either field may be empty.
type Job struct {
	// Token replaces the token of the settings.
	Token string
	// User counts as the owner of the job's token until the cluster names one.
	User string
}

// ForJob returns a context for the connection of a job.
func ForJob(ctx context.Context, job Job) context.Context {
	return context.WithValue(ctx, jobKey{}, job)
}

// jobOf returns the job of ForJob. ctx may be nil, as in a command that has not been executed.
func jobOf(ctx context.Context) (job Job, isJob bool) {
	if ctx != nil {
		job, isJob = ctx.Value(jobKey{}).(Job)
	}
	return job, isJob
}

// LearnUser calls JobToken.LearnUser in the background, if the job has a token file. A process that only submits a job need not.
func (c *Conn) LearnUser() {
	if c.jobToken != nil {
		go c.jobToken.LearnUser()
	}
}

// KeptToken returns the token of a job's connection if its token file has got another user's, and otherwise "". The job's
// other processes then need that token too. KeptToken does not block.
func (c *Conn) KeptToken() string {
	if c.jobToken == nil {
		return ""
	}
	return *cmp.Or(c.jobToken.kept.Load(), new(""))
}

// JobToken is the token that a job uses.
type JobToken struct {
	identify func(token string) (wire.Identity, error)
	kept     atomic.Pointer[string]

	// mu is held during requests.
	mu    sync.Mutex
	token string
	// user is the owner of token, or "" if that is unknown. isConfirmed is set once the cluster has accepted a token of the job.
	user        string
	isConfirmed bool
	// mustAsk is set from LearnUser until the cluster has answered.
	mustAsk bool
	// declined is a token with which the job could never go on.
	declined string
}

// NewJobToken returns the token with which a job begins. identify returns the owner of a token.
func NewJobToken(job Job, identify func(token string) (wire.Identity, error)) *JobToken {
	return &JobToken{token: job.Token, user: job.User, identify: identify}
}

// LearnUser asks for the job's user before its token file changes, because the cluster does not name the owner of a revoked token.
func (j *JobToken) LearnUser() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mustAsk = !j.isConfirmed
	_ = j.follow(j.token) // in an outage, the next read of the file asks again
}

// Source returns the source for the job's client. inFile returns the content of its token file.
func (j *JobToken) Source(inFile func() string) client.TokenSource {
	read := func() (string, error) {
		next := inFile()
		j.mu.Lock()
		defer j.mu.Unlock()
		err := j.follow(next)
		return j.token, err
	}
	first, _ := read() // after an error, the job has its own token until a later read succeeds
	current := reread.Value(first, read)
	return func(context.Context) (string, error) { return current(), nil }
}

// follow switches to the next token if that is of the same user. It takes another user's only once the cluster rejects the present
// one, and only if that user may act on all claims, or if the job's user is unknown.
func (j *JobToken) follow(next string) error {
	if !j.mustAsk && (next == j.token || next == j.declined) {
		return nil
	}
	own, err := j.identify(j.token)
	isRejected := client.CodeOf(err) == wire.CodeUnauthenticated
	switch {
	case isRejected && j.user == "":
		j.token = next
	case isRejected:
	case err != nil:
		return err
	case own.User != "" || !j.isConfirmed: // without authentication, Job.User is only a login name
		j.user, j.isConfirmed = own.User, true
	}
	j.mustAsk = false
	if next == j.token {
		return nil
	}
	other, err := j.identify(next)
	if err != nil {
		return err
	}
	switch reachesAll := slices.Contains(other.Roles, "admin") || slices.Contains(other.Roles, "service"); {
	case other.User == j.user, reachesAll && isRejected:
		j.token = next
	case !reachesAll:
		j.declined = next
	}
	if other.User != j.user || j.kept.Load() != nil {
		j.kept.Store(new(j.token))
	}
	return nil
}

// identifyAt returns a JobToken.identify that calls a cluster with a client of its own, so that it needs no token source.
func identifyAt(ctx context.Context, endpoints []string, options []client.Option) func(string) (wire.Identity, error) {
	return func(token string) (wire.Identity, error) {
		c, err := client.New(endpoints, slices.Concat(options, []client.Option{client.WithToken(token), client.WithTimeout(whoAmITimeout)})...)
		if err != nil {
			return wire.Identity{}, err
		}
		defer c.Close()
		return c.WhoAmI(context.WithoutCancel(ctx))
	}
}
