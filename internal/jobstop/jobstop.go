package jobstop

import (
	"context"

	"github.com/treenode/treenode/transport/wire"
)

// Calls are the calls of one client. They name a claim by its UUID. The error has the code
// wire.CodeNotReady if the node is too old.
type Calls interface {
	// Report tells the cluster when a job on the claim gets SIGTERM. A report lasts for ten seconds.
	Report(ctx context.Context, consumer string, stop wire.JobStop) error
	// List returns what the jobs on the claim have reported, the earliest stop first.
	List(ctx context.Context, consumer string) ([]wire.JobStop, error)
	// Cancel is Client.CancelJobs with a reason, and for timed claims. A node that is too old for those gets only the selection.
	Cancel(ctx context.Context, req wire.CancelRequest) (wire.CanceledJobs, error)
	// CancelAll cancels a person's waiting claims, and returns those whose clients are connected.
	CancelAll(ctx context.Context, owner Owner) ([]wire.QueuedClaim, error)
}

// Owner has the fields of client.OwnerFilter.
type Owner struct {
	User  string
	Mine  bool
	Login string
}

// Of returns the calls of a *client.Client. Package client sets it during initialization, so this package
// cannot name that type.
var Of func(client any) Calls

type markKey struct{}

// WithMark makes the client pass the UUIDs of client.WithJobID through mark, which is jobid.Cancelable or
// jobid.Submitted.
func WithMark(ctx context.Context, mark func(consumer string) string) context.Context {
	return context.WithValue(ctx, markKey{}, mark)
}

// MarkOf returns the mark of a context from WithMark, or nil.
func MarkOf(ctx context.Context) func(consumer string) string {
	mark, _ := ctx.Value(markKey{}).(func(string) string)
	return mark
}
