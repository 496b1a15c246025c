package stage

import (
	"container/heap"
	"math/rand/v2"
	"time"
)

const (
	// packetBytes is the longest packet, the MTU of the devices.
	packetBytes = 1500
	// maxQueuedBytes caps the bytes in flight on all links together.
	maxQueuedBytes = 8 << 20
)

// queuedPacket is a packet in flight.
type queuedPacket struct {
	from, to int
	packet   []byte
	sent     time.Time
	due      time.Time
	number   uint64 // send order; breaks ties between equal due times
	copied   bool
}

// schedule decides when shaped packets arrive. It reads no clock: callers pass the time, which must not
// decrease. Its output depends only on those times, the seed and the packets.
type schedule struct {
	wire Wire
	r    *rand.Rand
	held queue
	// bytes is the total size of the queued packets.
	bytes  int
	number uint64
	pairs  map[[2]int]*pair
	// up and down hold the time until which each node's link is busy.
	up, down map[int]time.Time
	traffic  Traffic
	elapsed  time.Duration // sum of all delivery latencies
}

// pair is the state of a one-way link between two nodes.
type pair struct {
	// delay is the current random delay, which is kept until the time redraw. Packets stay in order,
	// so with a new delay per packet most would wait for the slowest recent one.
	delay   time.Duration
	redraw  time.Time
	last    time.Time // due time of the last packet that was not reordered
	highest uint64    // highest packet number delivered
}

func newSchedule(w Wire) *schedule {
	return &schedule{
		wire: w, r: rand.New(rand.NewPCG(w.Seed, 1)), //nolint:gosec // repeatable, not secret
		pairs: map[[2]int]*pair{}, up: map[int]time.Time{}, down: map[int]time.Time{},
	}
}

func (s *schedule) chance(percent int) bool { return percent > 0 && s.r.IntN(100) < percent }

// upTo returns a random duration from 0 to limit.
func (s *schedule) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.r.Int64N(int64(limit) + 1))
}

// send schedules a packet and takes ownership of it.
func (s *schedule) send(now time.Time, from, to int, packet []byte) {
	s.traffic.Sent++
	if s.chance(s.wire.Loss) {
		s.traffic.Lost++
		return
	}
	departure, ok := s.rateLimit(now, from, to, len(packet))
	if !ok || s.bytes+len(packet) > maxQueuedBytes {
		s.traffic.Dropped++
		return
	}
	at := s.pairs[[2]int{from, to}]
	if at == nil {
		at = &pair{}
		s.pairs[[2]int{from, to}] = at
	}
	if !now.Before(at.redraw) {
		at.delay = s.wire.Delay - s.wire.Jitter + s.upTo(2*s.wire.Jitter)
		at.redraw = now.Add(2 * s.wire.Jitter)
	}
	due := departure.Add(at.delay)
	if due.Before(at.last) {
		due = at.last
	}
	if s.chance(s.wire.Reorder) {
		due = due.Add(s.upTo(s.wire.HoldBack))
	} else {
		at.last = due
	}
	p := queuedPacket{from: from, to: to, packet: packet, sent: now, due: due}
	s.hold(p)
	if s.chance(s.wire.Duplicate) {
		s.traffic.Duplicated++
		p.copied, p.due = true, due.Add(s.upTo(s.wire.HoldBack))
		s.hold(p)
	}
}

func (s *schedule) hold(p queuedPacket) {
	s.number++
	p.number = s.number
	s.bytes += len(p.packet)
	heap.Push(&s.held, p)
}

// rateLimit returns when a packet has passed the rate-limited links on its path, or false if a full
// queue drops it.
func (s *schedule) rateLimit(now time.Time, from, to, size int) (time.Time, bool) {
	if s.wire.Rate == 0 {
		return now, true
	}
	at := now
	for _, l := range []struct {
		busy map[int]time.Time
		node int
	}{{s.up, from}, {s.down, to}} {
		if !s.wire.affects(l.node, l.node) {
			continue
		}
		begin := at
		if busy := l.busy[l.node]; busy.After(at) {
			begin = busy
		}
		if begin.Sub(at) > s.transmitTime(s.wire.Queue-size) {
			return at, false
		}
		at = begin.Add(s.transmitTime(size))
		l.busy[l.node] = at
	}
	return at, true
}

// transmitTime returns how long a link takes to send size bytes.
func (s *schedule) transmitTime(size int) time.Duration {
	return time.Duration(int64(size) * 8 * int64(time.Second) / int64(s.wire.Rate))
}

// next returns when the next packet is due.
func (s *schedule) next() (time.Time, bool) {
	if len(s.held) == 0 {
		return time.Time{}, false
	}
	return s.held[0].due, true
}

// flush makes all queued packets due now, in send order, and stops shaping.
func (s *schedule) flush() {
	s.wire = Wire{}
	for _, at := range s.pairs {
		at.last, at.redraw = time.Time{}, time.Time{}
	}
	for i := range s.held {
		s.held[i].due = time.Time{}
	}
	heap.Init(&s.held)
}

// arrived removes and returns the earliest packet that is due by now.
func (s *schedule) arrived(now time.Time) (queuedPacket, bool) {
	if due, ok := s.next(); !ok || due.After(now) {
		return queuedPacket{}, false
	}
	p := heap.Pop(&s.held).(queuedPacket) //nolint:errcheck // only parcels are pushed
	s.bytes -= len(p.packet)
	elapsed := now.Sub(p.sent)
	s.elapsed += elapsed
	t := &s.traffic
	t.Delivered++
	t.Bytes += len(p.packet)
	t.Mean, t.Longest = s.elapsed/time.Duration(t.Delivered), max(t.Longest, elapsed)
	if at := s.pairs[[2]int{p.from, p.to}]; !p.copied {
		if p.number < at.highest {
			t.Overtaken++
		}
		at.highest = max(at.highest, p.number)
	}
	return p, true
}

// queue is a heap.Interface of packets, ordered by due time and then by send order.
type queue []queuedPacket

func (q queue) Len() int { return len(q) }

func (q queue) Less(i, j int) bool {
	if q[i].due.Equal(q[j].due) {
		return q[i].number < q[j].number
	}
	return q[i].due.Before(q[j].due)
}

func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }

func (q *queue) Push(p any) { *q = append(*q, p.(queuedPacket)) } //nolint:errcheck // only parcels are pushed

func (q *queue) Pop() any {
	last := len(*q) - 1
	p := (*q)[last]
	(*q)[last] = queuedPacket{} // let the packet be garbage collected
	*q = (*q)[:last]
	return p
}
