package raftfix

import (
	"io"

	"github.com/hashicorp/raft"
)

// A receiver is a Transport whose server acknowledges snapshots and entries that it already has. hashicorp/raft
// would install such a snapshot, or reject it (see install.go), and it rejects entries that precede its log. A leader
// answers either rejection with the same snapshot again, until it has a newer one. This needs nothing from the
// leader.
type receiver struct {
	Transport
	log  *store
	rpcs chan raft.RPC // to Raft
}

// Consumer implements raft.Transport.
func (r receiver) Consumer() <-chan raft.RPC { return r.rpcs }

// run passes requests to Raft until the server stops. It does so one at a time, so that none comes between
// the check of a snapshot and its installation.
func (r receiver) run() {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-r.Transport.Consumer():
		case <-r.hooks.Stopped:
			return
		}
		if snapshot, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok && r.hasLastEntryOf(snapshot) {
			go acknowledgeSnapshot(rpc, snapshot.Term)
			continue
		}
		r.deliver(rpc)
	}
}

// deliver passes a request to Raft, unless the server stops first.
func (r receiver) deliver(rpc raft.RPC) {
	if args, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		skipCovered(args, *r.log.base.Load())
	}
	select {
	case r.rpcs <- rpc:
	case <-r.hooks.Stopped:
	}
}

// skipCovered makes a request begin after this server's snapshot, which ends at base. The entries up to
// there are committed, so they are the same in the log of any leader whose term Raft accepts.
func skipCovered(args *raft.AppendEntriesRequest, base position) {
	if isHeartbeat(args) || args.PrevLogEntry >= base.index || args.Term < base.term {
		return
	}
	covered := min(base.index-args.PrevLogEntry, uint64(len(args.Entries)))
	args.Entries = args.Entries[covered:]
	args.PrevLogEntry, args.PrevLogTerm = base.index, base.term
}

// hasLastEntryOf reports whether Raft accepts the sender's term, and has everything that the snapshot
// covers. It asks by appending no entries after the snapshot's last.
func (r receiver) hasLastEntryOf(snapshot *raft.InstallSnapshotRequest) bool {
	responses := make(chan raft.RPCResponse, 1)
	r.deliver(raft.RPC{RespChan: responses, Command: &raft.AppendEntriesRequest{
		RPCHeader: snapshot.RPCHeader, Term: snapshot.Term, PrevLogEntry: snapshot.LastLogIndex, PrevLogTerm: snapshot.LastLogTerm,
	}})
	select {
	case response := <-responses:
		result, ok := response.Response.(*raft.AppendEntriesResponse)
		return ok && result.Success
	case <-r.hooks.Stopped:
		return false
	}
}

// acknowledgeSnapshot discards a snapshot, and responds as if it had been installed.
func acknowledgeSnapshot(rpc raft.RPC, term uint64) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: err == nil}, err)
}
