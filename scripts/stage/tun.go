package stage

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

const (
	tunPath = "/dev/net/tun"
	tunName = "tn0"
)

// tunUnsupported returns why TUN devices cannot be used here, or "" if they can.
func tunUnsupported() string {
	if reason := namespacesUnsupported(); reason != "" {
		return reason
	}
	f, err := os.OpenFile(tunPath, os.O_RDWR, 0)
	if err != nil {
		return "traffic shaping needs TUN devices: " + err.Error()
	}
	if err := f.Close(); err != nil {
		return err.Error()
	}
	return ""
}

// wires forwards packets between nodes through this process. Each namespace has a TUN device. Packets
// routed to it are scheduled and then written to the destination node's device. No route uses the
// devices until traffic is shaped.
type wires struct {
	devices []*os.File
	// nodeAt finds the node of an address.
	nodeAt func(ip [4]byte) (int, bool)

	wake   chan struct{}
	closed chan struct{}
	wait   sync.WaitGroup

	mu     sync.Mutex
	sched  *schedule
	failed error // first error; forwarding is unreliable after it
}

func openWires(names []string, nodeAt func([4]byte) (int, bool)) (*wires, error) {
	w := &wires{nodeAt: nodeAt, wake: make(chan struct{}, 1), closed: make(chan struct{}), sched: newSchedule(Wire{})}
	for _, netns := range names {
		f, err := openTUN(netns)
		if err == nil {
			w.devices = append(w.devices, f)
			err = run("", "ip", "-n", netns, "link", "set", tunName, "mtu", fmt.Sprint(packetBytes), "up")
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("a TUN device in namespace %s: %w", netns, err), w.close())
		}
	}
	for from := range w.devices {
		w.wait.Go(func() { w.read(from) })
	}
	w.wait.Go(w.write)
	return w, nil
}

// read schedules the packets that one node sends.
func (w *wires) read(from int) {
	for {
		packet := make([]byte, packetBytes)
		n, err := w.devices[from].Read(packet)
		current := time.Now()
		w.mu.Lock()
		if err != nil {
			w.fail(err)
			w.mu.Unlock()
			return
		}
		if to, ok := w.destination(packet[:n]); ok {
			w.sched.send(current, from, to, packet[:n])
		}
		w.mu.Unlock()
		select {
		case w.wake <- struct{}{}:
		default: // a wake-up is already pending
		}
	}
}

// destination returns the node that a packet is addressed to. The only other packets are those that the
// kernel sends on a new device.
func (w *wires) destination(packet []byte) (int, bool) {
	const destinationOffset, headerBytes = 16, 20
	if len(packet) < headerBytes || packet[0]>>4 != 4 {
		return 0, false
	}
	return w.nodeAt([4]byte(packet[destinationOffset:headerBytes]))
}

// write delivers due packets until the wires are closed.
func (w *wires) write() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		w.mu.Lock()
		w.deliver(time.Now())
		next, ok := w.sched.next()
		w.mu.Unlock()
		if ok {
			timer.Reset(time.Until(next))
		} else {
			timer.Stop()
		}
		select {
		case <-timer.C:
		case <-w.wake:
		case <-w.closed:
			return
		}
	}
}

// deliver writes all due packets. The caller holds w.mu, which preserves their order.
func (w *wires) deliver(current time.Time) {
	for p, ok := w.sched.arrived(current); ok; p, ok = w.sched.arrived(current) {
		if _, err := w.devices[p.to].Write(p.packet); err != nil {
			w.fail(err)
		}
	}
}

func (w *wires) fail(err error) {
	if !errors.Is(err, os.ErrClosed) && w.failed == nil {
		w.failed = fmt.Errorf("a TUN device: %w", err)
	}
}

// set delivers all queued packets, and shapes later ones as wire describes. If wire is the zero value,
// the traffic counters are not reset.
func (w *wires) set(wire Wire) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sched.flush()
	w.deliver(time.Now())
	if !wire.isZero() {
		w.sched = newSchedule(wire)
	}
	return w.failed
}

func (w *wires) traffic() Traffic {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sched.traffic
}

func (w *wires) close() error {
	close(w.closed)
	var failed error
	for _, f := range w.devices {
		failed = errors.Join(failed, f.Close())
	}
	w.wait.Wait()
	return errors.Join(w.failed, failed)
}
