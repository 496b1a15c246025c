package stage

import "github.com/treenode/treenode/cmd/treenode/local"

// loopback runs nodes on ports of 127.0.0.1 and supports no network faults.
type loopback struct {
	reason string
	ports  []int // two for each node
}

func openLoopback(nodes int, reason string) (*loopback, error) {
	ports, err := local.FreePorts(2 * nodes)
	return &loopback{reason, ports}, err
}

func (l *loopback) can() error { return &UnsupportedError{Network, l.reason} }

func (l *loopback) addresses(node int) (api, peer string) {
	return local.Loopback(l.ports[2*node]), local.Loopback(l.ports[2*node+1])
}

func (l *loopback) wrap(_ int, args []string) []string { return args }

func (l *loopback) rules(drops map[int][]string) error {
	if len(drops) == 0 {
		return nil
	}
	return l.can()
}

func (l *loopback) canShape() error { return &UnsupportedError{Wires, l.reason} }

func (l *loopback) shape(w Wire) error {
	if w.isZero() {
		return nil
	}
	return l.canShape()
}

func (l *loopback) traffic() Traffic { return Traffic{} }

func (l *loopback) close() error { return nil }
