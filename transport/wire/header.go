package wire

// Headers of the native API.
const (
	// HeaderRequestID carries a mutation's request ID: a UUID (RFC 9562) of version 7, or of version 8
	// with the cluster time in milliseconds in its first 48 bits. The caller generates it once and
	// sends it with every retry. If it is missing the server generates one, and the request cannot be
	// retried safely after an unknown outcome.
	HeaderRequestID = "Treenode-Request-Id"
	// HeaderEcho is a value of up to 64 bytes that the node copies from the request to
	// its response. With a new value for each request, a client can detect a response
	// that belongs to another request.
	HeaderEcho = "Treenode-Echo"
	// HeaderIndex is a response header with the log index of the state that the response reflects.
	HeaderIndex = "Treenode-Index"
	// HeaderTime is a response header with the cluster time in Unix milliseconds. It accompanies
	// consumers, holds, the overview, lists of changes and the result of an UnclaimedReport.
	HeaderTime = "Treenode-Time"
	// HeaderObserved is a request header of an UnclaimedReport, with the cluster time in Unix milliseconds at
	// which the agent began to look. The node ignores the report if a lease on the host has run out since.
	HeaderObserved = "Treenode-Observed"
	// HeaderLeader is a response header with the URL of the leader's API, if known.
	HeaderLeader = "Treenode-Leader"
	// HeaderCluster carries a cluster ID. In responses, including those of the Placement API, it
	// identifies the node's cluster. In a request it identifies the intended cluster: a node of any
	// other cluster rejects the request with CodeClusterMismatch and changes nothing.
	HeaderCluster = "Treenode-Cluster"
	// HeaderTimeout is a request header with the client's timeout in milliseconds. The node responds
	// within that time; without a leader, it reports that the request was not applied. A non-numeric
	// value is ignored.
	HeaderTimeout = "Treenode-Timeout"
	// HeaderNames, set to NamesDistinct, rejects a mutation that introduces a name confusable with an
	// existing one, such as a name that differs only in Unicode composition, trailing spaces,
	// typographic quotes or, for an aggregate, case. Without the header, only identical names conflict.
	HeaderNames = "Treenode-Names"
	// NamesDistinct is the value of HeaderNames.
	NamesDistinct = "distinct"
)

// Query parameters. Every mutation accepts the first two, and every read the last two.
const (
	// With ParamDryRun=true, a mutation returns its result without being applied. With
	// ParamChanges=true, the result lists the changed values.
	ParamDryRun  = "dry_run"
	ParamChanges = "changes"
	// ParamConsistency is one of the Consistency values.
	ParamConsistency = "consistency"
	// ParamIndex is the index a session read waits for.
	ParamIndex = "index"
)

// Consistency is the consistency level of a read.
type Consistency string

// The consistency levels.
const (
	Stale        Consistency = "stale"        // the node's local state
	Session      Consistency = "session"      // at least as new as the given index; in the Go client, what it wrote or has read
	Linearizable Consistency = "linearizable" // everything acknowledged before the read began
)

// Limits of the native API.
const (
	BodyBytesMax     = 8 << 20 // bytes in a request body
	PageProvidersMax = 10_000  // providers in one page
	PageConsumersMax = 10_000  // consumers in one page
	PageAuditMax     = 10_000  // audit records in one page
	OpsPerTxnMax     = 10_000  // operations in one transaction
	// PreconditionsPerTxnMax limits the preconditions of one transaction. It allows one for each
	// consumer that the operations can refer to.
	PreconditionsPerTxnMax = 50_000
)
