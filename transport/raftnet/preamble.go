package raftnet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/treenode/treenode/cluster/peer"
)

const (
	magic           = "TNRN"
	protocolVersion = 2

	preambleLen       = len(magic) + 3
	handshakeReplyLen = len(magic) + 4
)

// kind is the purpose of a connection.
type kind uint8

const (
	kindRaft kind = 1
	kindCall kind = 2
)

// statusOK is the status of an admitted connection and of a successful response.
// Every other status is a peer.Code.
const statusOK = 0

// preamble is the dialer's first message.
type preamble struct {
	kind      kind
	clusterID string
	// server is the Raft ID that a stream is addressed to. Another server at the
	// same address, such as the same node with a new directory, must not accept the
	// stream: it has neither that server's log nor its vote.
	server string
}

var (
	// errNotProtocol reports data that does not follow the peer protocol.
	errNotProtocol = errors.New("the data does not follow the peer protocol")
	// errNoData reports a connection that was closed before it sent anything, as
	// health checks do.
	errNoData = errors.New("the connection was closed before any data arrived")
)

// appendPreamble encodes p. Its IDs must not exceed maxClusterIDLen and
// maxServerIDLen.
func appendPreamble(b []byte, p preamble) []byte {
	b = append(b, magic...)
	b = append(b, protocolVersion, byte(p.kind), byte(len(p.clusterID))) //nolint:gosec // at most maxClusterIDLen
	b = append(b, p.clusterID...)
	b = append(b, byte(len(p.server))) //nolint:gosec // at most maxServerIDLen
	return append(b, p.server...)
}

// readPreamble reads exactly one preamble. The error is errNotProtocol, errNoData,
// a *peer.Error to send to the dialer, or an error from r.
func readPreamble(r io.Reader) (preamble, error) {
	var b [preambleLen + maxClusterIDLen + 1 + maxServerIDLen]byte
	// Read the magic on its own: a client of another protocol may send less than a
	// preamble and then wait.
	if n, err := io.ReadFull(r, b[:len(magic)]); err != nil {
		switch {
		case n > 0 && !strings.HasPrefix(magic, string(b[:n])):
			return preamble{}, errNotProtocol
		case n == 0 && isDisconnect(err):
			return preamble{}, errNoData
		}
		return preamble{}, err
	}
	if string(b[:len(magic)]) != magic {
		return preamble{}, errNotProtocol
	}
	if _, err := io.ReadFull(r, b[len(magic):preambleLen]); err != nil {
		return preamble{}, err
	}
	version, k, idLen := b[len(magic)], kind(b[len(magic)+1]), int(b[len(magic)+2])
	if version != protocolVersion {
		return preamble{}, rejection(peer.CodeBadRequest, "peer protocol version %d is not supported; this node supports only version %d", version, protocolVersion)
	}
	knownKind := k == kindRaft || k == kindCall
	if !knownKind || idLen > maxClusterIDLen {
		return preamble{}, errNotProtocol
	}
	rest := b[preambleLen : preambleLen+idLen+1]
	if _, err := io.ReadFull(r, rest); err != nil {
		return preamble{}, err
	}
	serverLen := int(rest[idLen])
	if serverLen > maxServerIDLen {
		return preamble{}, errNotProtocol
	}
	server := b[preambleLen+idLen+1:][:serverLen]
	if _, err := io.ReadFull(r, server); err != nil {
		return preamble{}, err
	}
	return preamble{kind: k, clusterID: string(rest[:idLen]), server: string(server)}, nil
}

// appendHandshakeReply encodes the reply to a preamble. A nil error admits the
// dialer.
func appendHandshakeReply(b []byte, rejected *peer.Error) []byte {
	b = append(b, magic...)
	if rejected == nil {
		return append(b, protocolVersion, statusOK, 0, 0)
	}
	message := truncateMessage(rejected.Message)
	b = append(b, protocolVersion, byte(rejected.Code))
	b = binary.BigEndian.AppendUint16(b, uint16(len(message))) //nolint:gosec // at most maxMessageLen
	return append(b, message...)
}

// readHandshakeReply reads exactly one reply to a preamble. It returns a rejection
// as a *peer.Error.
func readHandshakeReply(r io.Reader) error {
	var header [handshakeReplyLen]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return fmt.Errorf("no response to the peer handshake: %w", err)
	}
	if !bytes.Equal(header[:len(magic)], []byte(magic)) {
		return fmt.Errorf("invalid response to the peer handshake: %w", errNotProtocol)
	}
	status, messageLen := header[len(magic)+1], int(binary.BigEndian.Uint16(header[len(magic)+2:]))
	if messageLen > maxMessageLen {
		return fmt.Errorf("the response to the peer handshake has a message of %d bytes: %w", messageLen, errNotProtocol)
	}
	message := make([]byte, messageLen)
	if _, err := io.ReadFull(r, message); err != nil {
		return fmt.Errorf("no response to the peer handshake: %w", err)
	}
	if status != statusOK {
		return &peer.Error{Code: peer.Code(status), Message: printable(message)}
	}
	return nil
}

// admit decides whether a node of cluster own serves a dialer of cluster theirs.
// The verb is 0 during the handshake of a call connection. Nodes of different
// clusters may only query each other's identity.
func admit(own, theirs string, k kind, verb peer.Verb) *peer.Error {
	otherCluster := own != "" && theirs != "" && own != theirs
	verbNeedsSameCluster := verb != 0 && !verb.AcrossClusters()
	switch {
	case otherCluster && (k == kindRaft || verbNeedsSameCluster):
		return rejection(peer.CodeOtherCluster, "this node belongs to cluster %q, but the caller belongs to cluster %q", own, theirs)
	case k == kindRaft && own == "":
		return rejection(peer.CodeNotReady, "this node does not belong to a cluster yet")
	case k == kindRaft && theirs == "":
		return rejection(peer.CodeRefused, "a Raft connection must name its cluster")
	case k == kindRaft, verb == 0, verb.BeforeMembership():
		return nil
	case own == "":
		return rejection(peer.CodeNotReady, "this node does not belong to a cluster yet")
	case theirs == "":
		return rejection(peer.CodeRefused, "the caller does not belong to a cluster yet, so it may not send peer requests of type %d", verb)
	}
	return nil
}

func rejection(code peer.Code, format string, args ...any) *peer.Error {
	return &peer.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// truncateMessage cuts a message to maxMessageLen bytes, at a character boundary.
func truncateMessage(message string) string {
	if len(message) <= maxMessageLen {
		return message
	}
	end := maxMessageLen
	for end > 0 && !utf8.RuneStart(message[end]) {
		end--
	}
	return message[:end]
}

// printable replaces control characters and invalid UTF-8, so that a peer's text is
// safe to log.
func printable(b []byte) string {
	return strings.Map(func(r rune) rune {
		isControl := r < ' ' || r == 0x7f
		if isControl && r != '\n' && r != '\t' {
			return utf8.RuneError
		}
		return r
	}, strings.ToValidUTF8(string(b), string(utf8.RuneError)))
}

// isDisconnect reports whether a read failed because the other side closed or reset the connection.
func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}
