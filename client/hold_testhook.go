package client

import (
	"time"

	"github.com/treenode/treenode/client/internal/testhook"
)

func init() {
	testhook.SetSuspendClock = func(client any, clock func() time.Duration) {
		client.(*Client).renewer.suspended = clock //nolint:errcheck // testhook cannot import this package
	}
}
