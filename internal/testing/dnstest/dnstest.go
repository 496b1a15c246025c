package dnstest

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync/atomic"
)

// These answers make look-ups fail.
const (
	Silent  = "silent"  // queries get no response
	Unknown = "unknown" // no name exists
)

// Server gives the same answer for every name.
type Server struct {
	answer  atomic.Pointer[string]
	queries atomic.Int64
}

// New returns a server with the given answer: an IPv4 address, Silent or Unknown.
func New(answer string) *Server {
	s := &Server{}
	s.Set(answer)
	return s
}

// Set changes the answer.
func (s *Server) Set(answer string) { s.answer.Store(&answer) }

// Queries returns how many queries s has received. A look-up makes two, for IPv4 and IPv6.
func (s *Server) Queries() int64 { return s.queries.Load() }

// Resolver returns a resolver that sends its queries to s, and nothing to the network.
func (s *Server) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go s.serve(server)
		return client, nil
	}}
}

// serve speaks DNS as over TCP, until the client closes conn.
func (s *Server) serve(conn net.Conn) {
	for {
		var size uint16
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		query := make([]byte, size)
		if _, err := io.ReadFull(conn, query); err != nil {
			return
		}
		s.queries.Add(1)
		if answer := *s.answer.Load(); answer != Silent {
			response := respond(query, net.ParseIP(answer).To4())
			_, _ = conn.Write(slices.Concat(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response)) //nolint:gosec // a short message
		}
	}
}

// respond returns the response to a query for a name that has the address ip, or is unknown if ip is nil.
func respond(query []byte, ip net.IP) []byte {
	const headerBytes, typeA, nameError = 12, 1, 3
	nameEnd := headerBytes + bytes.IndexByte(query[headerBytes:], 0) + 1
	// The query's ID, the flags of an authoritative response, and one question.
	response := slices.Concat(query[:2], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[headerBytes:nameEnd+4])
	switch {
	case ip == nil:
		response[3] |= nameError
	case binary.BigEndian.Uint16(query[nameEnd:]) == typeA:
		response[7] = 1 // the number of answers
		// A pointer to the question's name, the type and class, a lifetime of 0, and the address.
		response = slices.Concat(response, []byte{0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 0, 0, net.IPv4len}, ip)
	}
	return response
}
