package client

import (
	"fmt"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// ofAnother returns a failure if the answer is that of another cluster than the one that
// the client stays with, which is that of the first answer. The two have nothing in
// common: what was done in one is not there in the other. A request says which cluster it
// is for, so nothing was done in the other one either.
func (c *Client) ofAnother(e *endpoint, r request, head told) *failure {
	id := head.cluster
	if id == "" || r.anyCluster {
		return nil
	}
	own := c.stays.Load()
	if own == nil {
		if head.status/100 != 2 {
			return nil // a node that is still to join may say anything
		}
		first := id
		if c.stays.CompareAndSwap(nil, &first) {
			return nil
		}
		if own = c.stays.Load(); own == nil {
			return nil
		}
	}
	if id == *own {
		return nil
	}
	c.endpoints.failed(e, time.Now())
	return &failure{
		err: &wire.Error{
			Kind: wire.Rejected, Code: wire.CodeClusterMismatch,
			Message: fmt.Sprintf("the endpoint belongs to cluster %s, this client stays with cluster %s", id, *own),
		},
		status: head.status, endpoint: e.url, elsewhere: true, hopeless: true,
	}
}
