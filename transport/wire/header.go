package wire

// Headers of the native API.
const (
	// HeaderRequestID carries a mutation's request id: a UUID (RFC 9562) of version
	// 7, or of version 8 with the cluster's time in its first 48 bits, in
	// milliseconds; made once by the caller and repeated with every retry. A
	// request without one gets one from the server, and cannot be retried
	// safely after an unknown outcome.
	HeaderRequestID = "Treenode-Request-Id"
	// HeaderEcho is a value of up to 64 bytes that the node copies from the request to
	// its response. With a new value for each request, a client can detect a response
	// that belongs to another request.
	HeaderEcho = "Treenode-Echo"
	// HeaderIndex on answers is the log index the answer shows.
	HeaderIndex = "Treenode-Index"
	// HeaderLeader on answers is the URL of the leader's API, if known.
	HeaderLeader = "Treenode-Leader"
	// HeaderCluster on answers, also of the Placement API, is the id of the node's
	// cluster. On a request it is the one that the request is meant for: a node of
	// another cluster refuses it (CodeClusterMismatch), and does nothing.
	HeaderCluster = "Treenode-Cluster"
	// HeaderTimeout on a request is for how many milliseconds its sender waits. The node
	// answers within that time, where it has no leader that nothing happened. What is no
	// number counts as not given.
	HeaderTimeout = "Treenode-Timeout"
	// HeaderNames on a change with the value NamesDistinct has it refused if it gives a name
	// that looks the same as another one: composed otherwise, with a blank at its end, or in
	// the quotes of a word processor. Without it, only equal names are the same.
	HeaderNames = "Treenode-Names"
	// NamesDistinct is the value of HeaderNames.
	NamesDistinct = "distinct"
)

// Query parameters that every read takes.
const (
	// ParamDryRun and ParamChanges are of all changes: true makes the answer say what
	// would come of it, and nothing happens; or has it tell the values that changed.
	ParamDryRun  = "dry_run"
	ParamChanges = "changes"
	// ParamConsistency is one of the Consistency values.
	ParamConsistency = "consistency"
	// ParamIndex is the index a session read waits for.
	ParamIndex = "index"
)

// Consistency is a read level.
type Consistency string

// The read levels.
const (
	Stale        Consistency = "stale"        // what this node has
	Session      Consistency = "session"      // at least the index given
	Linearizable Consistency = "linearizable" // everything acknowledged before the read began
)

// Limits of the native API.
const (
	BodyBytesMax     = 8 << 20 // a request body
	PageProvidersMax = 10_000  // providers in one page
	PageConsumersMax = 10_000  // consumers in one page
	PageAuditMax     = 10_000  // lines of an audit in one page
	OpsPerTxnMax     = 10_000  // operations in one transaction
	// PreconditionsPerTxnMax bounds the preconditions of one transaction: one for each
	// consumer that its operations name.
	PreconditionsPerTxnMax = 50_000
)
