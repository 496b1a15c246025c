package raftnet

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/treenode/treenode/cluster/peer"
)

const (
	requestHeaderLen  = 17
	responseHeaderLen = 9
)

// requestHeader precedes the body of a call.
type requestHeader struct {
	verb     peer.Verb
	sequence uint32
	timeout  time.Duration // 0 means none
	bodyLen  uint32
}

func appendRequestHeader(b []byte, h requestHeader) []byte {
	b = append(b, byte(h.verb))
	b = binary.BigEndian.AppendUint32(b, h.sequence)
	b = binary.BigEndian.AppendUint64(b, uint64(h.timeout.Microseconds())) //nolint:gosec // not negative
	return binary.BigEndian.AppendUint32(b, h.bodyLen)
}

// readRequestHeader reads exactly one header.
func readRequestHeader(r io.Reader) (requestHeader, error) {
	var b [requestHeaderLen]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return requestHeader{}, err
	}
	const maxMicros = uint64(1<<63-1) / uint64(time.Microsecond)
	return requestHeader{
		verb:     peer.Verb(b[0]),
		sequence: binary.BigEndian.Uint32(b[1:]),
		timeout:  time.Duration(min(binary.BigEndian.Uint64(b[5:]), maxMicros)) * time.Microsecond,
		bodyLen:  binary.BigEndian.Uint32(b[13:]),
	}, nil
}

// responseHeader precedes the body of a response.
type responseHeader struct {
	status   uint8
	sequence uint32
	bodyLen  uint32
}

func appendResponseHeader(b []byte, h responseHeader) []byte {
	b = append(b, h.status)
	b = binary.BigEndian.AppendUint32(b, h.sequence)
	return binary.BigEndian.AppendUint32(b, h.bodyLen)
}

// readResponse reads exactly one response to the request with the given sequence
// number. It returns a rejection as a *peer.Error.
func readResponse(r io.Reader, sequence uint32) ([]byte, error) {
	var b [responseHeaderLen]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return nil, err
	}
	h := responseHeader{status: b[0], sequence: binary.BigEndian.Uint32(b[1:]), bodyLen: binary.BigEndian.Uint32(b[5:])}
	limit := uint32(peer.CallBytesMax)
	if h.status != statusOK {
		limit = maxMessageLen
	}
	if h.sequence != sequence || h.bodyLen > limit {
		return nil, fmt.Errorf("%w: unexpected response (sequence number %d, %d bytes) to request %d", errNotProtocol, h.sequence, h.bodyLen, sequence)
	}
	body := make([]byte, h.bodyLen)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, err
	}
	if h.status != statusOK {
		return nil, &peer.Error{Code: peer.Code(h.status), Message: printable(body)}
	}
	return body, nil
}
