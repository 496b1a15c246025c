package policy

// The actions of the native API. Reading a provider includes its inventories,
// traits, aggregates and named resources, and who has claims on it; the
// vocabulary is resource classes and traits. A transaction asks Transact and, for
// each of its operations, the action that the operation says it is (tree.Action).
const (
	ReadProviders  = "treenode:providers:read"
	WriteProviders = "treenode:providers:write"
	// WriteCordons takes providers out of service and puts them back.
	WriteCordons = "treenode:cordons:write"
	// WriteLimits says how much projects may hold.
	WriteLimits     = "treenode:limits:write"
	ReadVocabulary  = "treenode:vocabulary:read"
	WriteVocabulary = "treenode:vocabulary:write"
	// WriteStandardNames adds names that can't be removed.
	WriteStandardNames = "treenode:vocabulary:standard"
	ReadConsumers      = "treenode:consumers:read"
	WriteConsumers     = "treenode:consumers:write"
	// WriteHolds makes, extends and releases claims of the own project that end by
	// themselves, and lists them. It counts only for a caller that has a project.
	WriteHolds = "treenode:holds:write"
	Reshape    = "treenode:reshape"
	Transact   = "treenode:txn"
	// WriteGenerations raises generations, which otherwise nobody chooses.
	WriteGenerations = "treenode:generations:write"
	// ReadCluster is about the nodes, their states and the state's digest.
	ReadCluster = "treenode:cluster:read"
	// WriteCluster changes who belongs to the cluster and who leads it.
	WriteCluster = "treenode:cluster:write"
	// ReadAudit is about who changed what.
	ReadAudit = "treenode:audit:read"
	// Backup takes the whole state away at once.
	Backup      = "treenode:backup"
	ReadMetrics = "treenode:metrics"
	// ReadDescription is about /openapi.json.
	ReadDescription = "treenode:openapi"
)

// nativeActions are the rules of the native API in mode secure. A role in the
// scope of the whole deployment counts there; a reader of a project does not see
// the whole deployment's providers, as in Placement.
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
	Reshape:            writers,
	Transact:           writers,
	WriteGenerations:   "rule:admin_api",
	ReadCluster:        readers,
	WriteCluster:       "rule:admin_api",
	ReadAudit:          "rule:admin_api",
	Backup:             "rule:admin_api",
	ReadMetrics:        readers,
	ReadDescription:    "rule:admin_or_service_api or role:reader",
	WriteStandardNames: "rule:admin_api",
}

// keystoneActions replace rules of nativeActions in a cloud. Every tenant has the role member
// there, and must not take capacity past Nova and its quotas.
var keystoneActions = map[string]string{WriteHolds: writers}

const (
	writers = "rule:admin_or_service_api"
	readers = "rule:admin_or_service_api or rule:system_reader_api"
)
