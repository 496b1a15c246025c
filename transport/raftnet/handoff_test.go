package raftnet

import (
	"context"
	"testing"
	"time"
)

// A call that waits to dial may get the connection of another call, which may have accepted any node.
func TestHandedOffConnectionMustReachWantedNode(t *testing.T) {
	ca := newTestCA(t)
	a, b := listen(t, "c", ca.configFor("n1")), listen(t, "c", ca.configFor("n2"))
	pp := a.pool.acquire(b.Addr())
	defer a.pool.release(pp)
	for node, want := range map[string]bool{"n2": true, "n3": false} {
		conn, err := a.connect(testContext(t), pp, "")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.abort()
		conn.idleSince = time.Now()
		cannotDial := &peerPool{addr: b.Addr(), dialSlots: newSemaphore(0), handoff: make(chan *callConn)}
		ctx, cancel := context.WithCancel(testContext(t))
		go func() {
			cannotDial.handoff <- conn
			cancel()
		}()
		used, err := a.connect(ctx, cannotDial, node)
		if got := used == conn; got != want {
			t.Errorf("a call to %s got the connection to n2: %t (%v), want %t", node, got, err, want)
		}
	}
}
