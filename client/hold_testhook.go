package client

import (
	"time"

	"github.com/treenode/treenode/client/internal/testhook"
)

func init() {
	testhook.SetBootClock = func(client any, clock func() time.Duration) {
		k := client.(*Client).renewer //nolint:errcheck // testhook cannot import this package
		k.boot, k.clock = 0, clock
	}
}
