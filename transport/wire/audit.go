package wire

import "time"

// Audit is one page of a node's audit log, newest record first.
type Audit struct {
	Node    string        `json:"node"` // the responding node; all nodes have the same records, except for gaps
	Records []AuditRecord `json:"records"`
	// Next, if set, is the "after" parameter for the next (older) page. It can be set on an empty page,
	// because a node scans only part of its audit log per request.
	Next string `json:"next,omitempty"`
}

// History is one page of the changes to a provider, consumer or project, newest first.
type History struct {
	Node string `json:"node"` // the node whose audit log was read
	// Of is the object that currently has the requested name, or nil if there is none.
	Of *HistoryOf `json:"of,omitempty"`
	// KnownSince and KnownIndex are the time and log index of the oldest change in the audit log; this
	// node knows nothing about earlier changes. Entries missing after that point appear as records of
	// kind "gap".
	KnownSince time.Time     `json:"known_since,omitzero"`
	KnownIndex uint64        `json:"known_index,omitempty"`
	Records    []AuditRecord `json:"records"`
	// OnlyOwn is set if the history of an id omits the claims of others, which the caller may not read.
	OnlyOwn bool `json:"only_own,omitempty"`
	// Next, if set, is the "after" parameter for the next (older) page. It can be set on an empty page.
	Next string `json:"next,omitempty"`
}

// HistoryOf identifies the subject of a History.
type HistoryOf struct {
	Kind string `json:"kind"`           // provider, consumer, project, job or id
	UUID string `json:"uuid,omitempty"` // of a provider, a consumer or a job's claim
	Name string `json:"name,omitempty"`
}

// AuditRecord is one record of the audit log. It describes a change, or explains why some changes are
// missing.
type AuditRecord struct {
	// Kind is change, members, join_token, request, gap or rewound. A "request" record is an API
	// request to this node that is not in the Raft log; Ops holds its method and path.
	Kind    string    `json:"kind"`
	Index   uint64    `json:"index"`
	Term    uint64    `json:"term,omitempty"`
	Command int       `json:"command,omitempty"` // index of the command within its log entry
	Time    time.Time `json:"time,omitzero"`
	// The caller, the policy rule that allowed the change, and the IDs of the request. Fields that the
	// log entry does not record are empty.
	User       string `json:"user,omitempty"`
	Project    string `json:"project,omitempty"`
	System     bool   `json:"system,omitempty"`
	Action     string `json:"action,omitempty"`
	APIRequest string `json:"api_request,omitempty"`
	// Client is the request's source address. GlobalRequest is the global request ID set by the caller.
	Client        string `json:"client,omitempty"`
	GlobalRequest string `json:"global_request,omitempty"`
	RequestID     string `json:"request_id,omitempty"`
	// Ops lists the operation kinds, and Targets the objects they refer to, as "kind:name". MoreTargets
	// counts the targets omitted from the list.
	Ops         []string `json:"ops,omitempty"`
	Targets     []string `json:"targets,omitempty"`
	MoreTargets int      `json:"more_targets,omitempty"`
	// Outcome is "applied" or the error code of the rejection. Replayed is true if the request had
	// already been executed, at FirstIndex.
	Outcome    string `json:"outcome,omitempty"`
	Replayed   bool   `json:"replayed,omitempty"`
	FirstIndex uint64 `json:"first_index,omitempty"`
	// Changes lists the changed values. MoreChanges counts those omitted from the list.
	Changes     []Change `json:"changes,omitempty"`
	MoreChanges int      `json:"more_changes,omitempty"`
	// Did is set in a History and lists what happened to its subject: created, removed, renamed,
	// claimed, released, resized, moved or changed. If the record has no values, Did holds the
	// operation kind; if the record's changes were truncated, it may be "unknown".
	Did []string `json:"did,omitempty"`
	// Gap holds the first and last index of the entries that this node received as a snapshot.
	Gap []uint64 `json:"gap,omitempty"`
}

// Change is one changed value. Before is empty if the value was added, and After is empty if it was
// removed.
type Change struct {
	// Kind is class_name, trait_name, aggregate_name, provider, inventory, trait, aggregate, device,
	// device_metadata, consumer, allocation, id, conditions or pools.
	Kind     string `json:"kind"`
	Provider string `json:"provider,omitempty"` // UUID
	Name     string `json:"name,omitempty"`     // provider name
	Consumer string `json:"consumer,omitempty"` // UUID
	Class    string `json:"class,omitempty"`    // resource class
	Field    string `json:"field,omitempty"`    // the changed field, if the object has several
	Before   string `json:"before,omitempty"`
	After    string `json:"after,omitempty"`
}
