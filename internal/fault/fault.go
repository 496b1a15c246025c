package fault

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"syscall"
)

// Code identifies the kind of a fault. It is empty if there is no fault.
type Code string

// Other is a fault that has no code of its own.
const Other Code = "other"

// Faults of the disk and the data.
const (
	DiskReadOnly  Code = "disk_read_only"
	DiskFull      Code = "disk_full"
	DiskSlow      Code = "disk_slow"
	DiskHung      Code = "disk_hung"
	WriteFailed   Code = "write_failed"
	WriteNoSpace  Code = "write_no_space"  // unlike DiskFull, a write has failed and stopped the node
	WriteReadOnly Code = "write_read_only" // likewise for DiskReadOnly
	AuditFailed   Code = "audit_failed"
	DirectoryLost Code = "directory_lost"
	RolledBack    Code = "rolled_back"
	Corrupt       Code = "corrupt"
	OnlyCopy      Code = "only_copy" // the data is corrupt, and no other member is known
	NewerFormat   Code = "newer_format"
	Halted        Code = "halted"
	NoMajority    Code = "no_majority_state" // the voters' states differ, and none has a majority
)

// Reasons why a node does not vote yet.
const (
	Duplicate        Code = "duplicate_node"
	AwaitCertificate Code = "await_certificate"
	AwaitAllVoters   Code = "await_all_voters"
	AwaitLeader      Code = "await_leader"
	AwaitVoters      Code = "await_voters"
	AwaitRebuild     Code = "await_rebuild"
	AwaitRecovery    Code = "await_recovery" // it needs a leader, and another node reports MajorityLost
)

// Faults of membership.
const (
	JoinToken   Code = "join_token"
	NotJoined   Code = "not_joined"
	JoinBlocked Code = "join_blocked" // the node's own cluster is empty, and the other one does not admit it
	Dissolved   Code = "dissolved"    // the node's own cluster was empty, and has dissolved
	StillVotes  Code = "still_votes"
	Removed     Code = "removed"
	// MajorityLost means that too many other voters have lost their data for a leader to be elected.
	MajorityLost Code = "majority_lost"
)

// Faults of the process and its configuration.
const (
	CertificateExpired Code = "certificate_expired"
	PolicyInvalid      Code = "policy_invalid"
	Killed             Code = "killed"
	Crashed            Code = "crashed"
	TransferHung       Code = "transfer_hung"
	AddressInUse       Code = "address_in_use"
	PermissionDenied   Code = "permission_denied"
)

// Reasons why a member does not respond.
const (
	CertificateRejected Code = "certificate_rejected"
	ConnectionRefused   Code = "connection_refused"
	Unreachable         Code = "unreachable"
	Unresolved          Code = "unresolved" // DNS has no address for the peer's name
)

// Fault is a code with its description. The zero value means that there is no fault.
type Fault struct {
	Code    Code
	Message string
}

// Mark returns an error with the text of err, for which Marked returns code.
func Mark(code Code, err error) error { return &markedError{code, err} }

type markedError struct {
	code Code
	err  error
}

func (e *markedError) Error() string { return e.err.Error() }
func (e *markedError) Unwrap() error { return e.err }

// Marked returns the code that Mark has added to err or to an error that it wraps, or "".
func Marked(err error) Code {
	if e, ok := errors.AsType[*markedError](err); ok {
		return e.code
	}
	return ""
}

// IsOutOfFiles reports whether err means that no file descriptor was free. Such an error says nothing about the file.
func IsOutOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// OfConnection classifies the error of a call to a peer.
func OfConnection(err error) Code {
	if code := Marked(err); code != "" {
		return code
	}
	op, _ := errors.AsType[*net.OpError](err)
	netErr, _ := errors.AsType[net.Error](err)
	switch {
	// crypto/tls reports an alert from the peer as this operation. Nodes agree on everything else in a
	// handshake, so the alert is about a certificate.
	case errors.As(err, new(*tls.CertificateVerificationError)), op != nil && op.Op == "remote error":
		return CertificateRejected
	case errors.As(err, new(*net.DNSError)):
		return Unresolved
	case errors.Is(err, syscall.ECONNREFUSED):
		return ConnectionRefused
	case op != nil && op.Op == "dial", netErr != nil && netErr.Timeout(), errors.Is(err, context.DeadlineExceeded):
		return Unreachable
	}
	return Other
}

// IsDiskFull reports whether a node runs, but accepts no changes because its disk is full or read-only.
func (c Code) IsDiskFull() bool { return c == DiskFull || c == DiskReadOnly }

// IsWaiting reports whether a node waits for clearance to vote.
func (c Code) IsWaiting() bool {
	return slices.Contains([]Code{Duplicate, AwaitCertificate, AwaitAllVoters, AwaitLeader, AwaitVoters, AwaitRebuild, AwaitRecovery}, c)
}

// IsEmptyCluster reports whether a node's own cluster is empty, and the node tries to join another.
func (c Code) IsEmptyCluster() bool { return c == JoinBlocked || c == Dissolved }
