package policy

// The actions of the native API. Reading a provider includes its inventories, traits, aggregates, named
// resources and claims. "Vocabulary" means resource classes and traits. A transaction requires Transact
// plus the action of each of its operations (tree.Action).
const (
	ReadProviders  = "treenode:providers:read"
	WriteProviders = "treenode:providers:write"
	// WriteCordons takes providers out of service and puts them back.
	WriteCordons = "treenode:cordons:write"
	// WriteLimits sets the limits of projects and users.
	WriteLimits     = "treenode:limits:write"
	ReadVocabulary  = "treenode:vocabulary:read"
	WriteVocabulary = "treenode:vocabulary:write"
	// WriteStandardNames adds names that can't be removed.
	WriteStandardNames = "treenode:vocabulary:standard"
	ReadConsumers      = "treenode:consumers:read"
	WriteConsumers     = "treenode:consumers:write"
	// WriteHolds creates, extends, releases and lists expiring claims in the caller's own project. It
	// applies only to callers that have a project.
	WriteHolds = "treenode:holds:write"
	// WriteOwnClaims is WriteHolds for the caller's own claims only. It does not allow taking what is
	// reserved for a waiting claim.
	WriteOwnClaims = "treenode:holds:own"
	// WriteOwnJobs renews, resumes and releases the caller's own leased claims, and reports how their jobs
	// have ended. It is not a rule: every stored person has it, even with a revoked token.
	WriteOwnJobs = "treenode:jobs:own"
	// ReadJobs reads other people's ended jobs, and the paths of their logs.
	ReadJobs = "treenode:jobs:read"
	Reshape  = "treenode:reshape"
	Transact = "treenode:txn"
	// WriteGenerations raises generations, which are otherwise assigned by the server.
	WriteGenerations = "treenode:generations:write"
	// ReadCluster reads the members, their status and the state digest.
	ReadCluster = "treenode:cluster:read"
	// WriteCluster changes cluster membership and leadership.
	WriteCluster = "treenode:cluster:write"
	// ReadUsers lists the stored users. WriteUsers adds and removes them, and issues their tokens.
	ReadUsers  = "treenode:users:read"
	WriteUsers = "treenode:users:write"
	// OwnHost lets an agent publish and read its own host. It applies only to callers whose credential
	// is restricted to a host, and no other action applies to them.
	OwnHost = "treenode:host:own"
	// ReadAudit reads the audit log.
	ReadAudit = "treenode:audit:read"
	// ReadOwnHistory reads the history of the caller's own claims.
	ReadOwnHistory = "treenode:history:own"
	// ReadHours reads the sums of amount × time that are derived from the audit log.
	ReadHours = "treenode:hours:read"
	// Backup downloads the entire state.
	Backup      = "treenode:backup"
	ReadMetrics = "treenode:metrics"
	// ReadDescription reads /openapi.json.
	ReadDescription = "treenode:openapi"
)

// nativeActions holds the native API's rules in mode Secure. Unlike Placement's rules, they accept
// system-scoped roles. As in Placement, a project reader cannot list the deployment's providers.
var nativeActions = map[string]string{
	ReadProviders:      readers,
	WriteProviders:     writers,
	WriteCordons:       writers,
	WriteLimits:        "rule:admin_api",
	ReadVocabulary:     readers,
	WriteVocabulary:    writers,
	ReadConsumers:      readers,
	WriteConsumers:     writers,
	WriteHolds:         writers + " or role:member",
	WriteOwnClaims:     "rule:" + WriteHolds,
	ReadJobs:           writers,
	Reshape:            writers,
	Transact:           writers,
	WriteGenerations:   "rule:admin_api",
	ReadCluster:        readers,
	WriteCluster:       "rule:admin_api",
	ReadUsers:          "rule:" + WriteUsers,
	WriteUsers:         "rule:admin_api",
	OwnHost:            "role:" + RoleAgent,
	ReadAudit:          "rule:admin_api",
	ReadOwnHistory:     "rule:" + ReadAudit,
	ReadHours:          "rule:" + ReadAudit,
	Backup:             "rule:admin_api",
	ReadMetrics:        readers,
	ReadDescription:    "rule:admin_or_service_api or role:reader",
	WriteStandardNames: "rule:admin_api",
}

// RoleAgent is the only role of a host's agent; see auth.Identity.Host.
const RoleAgent = "agent"

// keystoneActions overrides nativeActions on nodes that use Keystone. Every tenant has the role member
// there, and must not be able to bypass Nova and its quotas.
var keystoneActions = map[string]string{WriteHolds: writers}

const (
	writers = "rule:admin_or_service_api"
	readers = "rule:admin_or_service_api or rule:system_reader_api"
)
