package main

import (
	"bytes"
	"net"
	"time"
)

// Limits of the data in transit in one direction of a connection.
const (
	maxSegments     = 1024
	maxSegmentBytes = 64 << 10
)

// relay connects each client of l to target, with an added round trip, until l is closed.
func relay(l net.Listener, target string, roundTrip time.Duration) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", target)
		if err != nil {
			_ = client.Close() // the member is not listening yet
			continue
		}
		go copyDelayed(server, client, roundTrip/2)
		go copyDelayed(client, server, roundTrip/2)
	}
}

// copyDelayed writes to dst what src sent delay ago. It closes dst at the end of src.
func copyDelayed(dst, src net.Conn, delay time.Duration) {
	type segment struct {
		data []byte
		read time.Time
	}
	inTransit := make(chan segment, maxSegments)
	go func() {
		defer close(inTransit)
		buf := make([]byte, maxSegmentBytes)
		for n, err := src.Read(buf); err == nil; n, err = src.Read(buf) {
			inTransit <- segment{bytes.Clone(buf[:n]), time.Now()}
		}
	}()
	for s := range inTransit {
		sleep(delay - time.Since(s.read))
		_, _ = dst.Write(s.data) // if dst has failed, the other direction closes src
	}
	_ = dst.Close()
}
