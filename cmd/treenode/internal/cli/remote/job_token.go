package remote

import (
	"cmp"
	"context"
	"slices"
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

// ForJob returns a context for the connection of a job. token, unless it is empty, is the job's token from an earlier
// connection, and replaces the token of the settings.
func ForJob(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, jobKey{}, token)
}

// jobOf returns the token of ForJob. ctx may be nil, as in a command that has not been executed.
func jobOf(ctx context.Context) (token string, isJob bool) {
	if ctx != nil {
		token, isJob = ctx.Value(jobKey{}).(string)
	}
	return token, isJob
}

// KeptToken returns the token of a job's connection if its token file has got another user's, and otherwise "". The job's
// other processes then need that token too. KeptToken does not block.
func (c *Conn) KeptToken() string {
	if c.jobToken == nil {
		return ""
	}
	return *cmp.Or(c.jobToken.kept.Load(), new(""))
}

// JobToken is the token that a job uses. Only kept is safe for concurrent use.
type JobToken struct {
	token    string
	identify func(token string) (wire.Identity, error)
	// user is the owner of token, or "" if the cluster has not told.
	user string
	// declined is a token with which the job could never go on.
	declined string
	kept     atomic.Pointer[string]
}

// NewJobToken returns the token with which a job begins. identify returns the owner of a token.
func NewJobToken(token string, identify func(token string) (wire.Identity, error)) *JobToken {
	return &JobToken{token: token, identify: identify}
}

// Source returns the source for the job's client. inFile returns the content of its token file.
func (j *JobToken) Source(inFile func() string) client.TokenSource {
	read := func() (string, error) {
		err := j.follow(inFile())
		return j.token, err
	}
	first, _ := read() // after an error, the job has its own token until a later read succeeds
	current := reread.Value(first, read)
	return func(context.Context) (string, error) { return current(), nil }
}

// follow switches to the next token if that is of the same user. It takes another user's only once the cluster rejects the present
// one, and only if that user may act on all claims, or if the job's user is unknown. It asks for that user before the file
// changes, because the cluster does not name the owner of a revoked token.
func (j *JobToken) follow(next string) error {
	if j.user != "" && (next == j.token || next == j.declined) {
		return nil
	}
	own, err := j.identify(j.token)
	isRejected := client.CodeOf(err) == wire.CodeUnauthenticated
	switch {
	case isRejected && j.user == "":
		j.token = next
		return nil
	case err != nil && !isRejected:
		return err
	}
	j.user = cmp.Or(own.User, j.user)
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
