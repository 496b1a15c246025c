package client

import "github.com/treenode/treenode/transport/wire"

// Aliases for the types of package wire that this package's methods use, so that a
// program needs only one import.

// Inventory is a provider's supply of one resource class. In a request, a zero or
// absent field means the default: reserved 0, min_unit 1, max_unit 2147483647,
// step_size 1, allocation_ratio 1.
//
//	Total           int64
//	Reserved        int64
//	MinUnit         int64
//	MaxUnit         int64
//	StepSize        int64
//	AllocationRatio float64
//	NoRatio         bool
type Inventory = wire.Inventory

// InventoryUsage is an inventory with its claimed amount and its capacity,
// int((total-reserved)*allocation_ratio).
//
//	Inventory
//	Used     int64
//	Capacity int64
type InventoryUsage = wire.InventoryUsage

// Device is a named device resource of one class.
//
//	Identifier string
//	Metadata   string
type Device = wire.Device

// Provider is the complete state of one provider. Aggregates are UUIDs.
//
//	UUID           string
//	Name           string
//	Parent         string
//	Root           string
//	Generation     uint64
//	Inventories    map[string]InventoryUsage
//	Traits         []string
//	Aggregates     []string
//	AggregateNames map[string]string
//	Resources      map[string][]Device
//	Cordon         *Cordon
//	OutOfService   *Outage
//	CreatedAt      time.Time
//	UpdatedAt      time.Time
type Provider = wire.Provider

// State identifies the state that a response reflects. Index is the applied Raft log
// index, for use with session reads. Revision counts accepted mutations.
//
//	Index    uint64
//	Revision uint64
type State = wire.State

// Providers is a page of providers. In a tree, parents come before their children. If
// there are more, Next is the cursor to pass as "after".
//
//	State
//	Providers []Provider
//	Next      string
type Providers = wire.Providers

// Consumer is a consumer and its allocations, in the order they were claimed.
//
//	UUID         string
//	Name         string
//	Project      string
//	User         string
//	Type         string
//	Unset        []string
//	Generation   uint64
//	Allocations  []Allocation
//	Until        *time.Time
//	GraceUntil   *time.Time
//	StopsAt      *time.Time
//	LeaseSeconds int64
//	Fence        uint64
//	CreatedAt    time.Time
//	UpdatedAt    time.Time
//	Details      *ConsumerDetails
type Consumer = wire.Consumer

// Consumers is a list of consumers: the claims on a provider, each with its
// allocations on that provider only.
//
//	State
//	Consumers []Consumer
//	Next      string
type Consumers = wire.Consumers

// Names is a list of resource class or trait names.
//
//	State
//	Names []string
type Names = wire.Names

// ChangedQuery compares parts of a provider with the given values. Absent parts are
// ignored. Aggregates are UUIDs or names.
//
//	Inventories map[string]Inventory
//	Traits      []string
//	Aggregates  []string
//	Resources   map[string][]Device
type ChangedQuery = wire.ChangedQuery

// Digest is the SHA-256 of the state's canonical form at Index; equal on every
// node that has applied the same index.
//
//	State
//	Digest    string
//	Providers int
//	Consumers int
//	Details   int
type Digest = wire.Digest

// Result is the response to a mutation.
//
//	State
//	RequestID    string
//	Replayed     bool
//	Omitted      int
//	DryRun       bool
//	Changes      []Change
//	MoreChanges  int
//	Created      []string
//	Providers    []Generation
//	Consumers    []Generation
//	OutOfService []Outage
//	Chosen       []Chosen
//	Claim        *HoldAnswer
//	Waiting      *Waiting
//	Delayed      []DelayedClaim
//	Affected     []AffectedJob
//	MoreAffected int64
//	Unowned      []string
type Result = wire.Result

// Generation is the generation of a provider or consumer.
//
//	UUID       string
//	Generation uint64
type Generation = wire.Generation

// Member is one node in the leader's cluster configuration.
//
//	ID                string
//	RaftID            string
//	Peer              string
//	API               string
//	Role              string
//	Leader            bool
//	Healthy           bool
//	Applied           uint64
//	Version           string
//	ClockOffsetMillis *int64
//	Error             string
//	Trouble           string
//	ErrorCode         string
//	TroubleCode       string
//	Certificates      []Certificate
//	QueueOrder        string
//	Demoted           bool
//	Replaced          *Replacement
//	Invited           bool
type Member = wire.Member

// Certificate describes a certificate that a node uses.
//
//	Use   string
//	Ends  time.Time
//	Hosts []string
type Certificate = wire.Certificate

// Cluster describes the cluster as one node sees it.
//
//	ClusterID        string
//	NodeID           string
//	State            string
//	LeaderID         string
//	LeaderAPI        string
//	Term             uint64
//	Commit           uint64
//	Applied          uint64
//	Trouble          string
//	Failures         int
//	Members          []Member
//	TroubleCode      string
//	Encryption       *Encryption
//	Backups          *Backups
//	Webhook          *Webhook
//	OtherClusters    []OtherCluster
//	SilentHosts      *SilentHosts
//	Lately           []Happening
//	SetAside         []string
//	TimeOffsetMillis *int64
//	Invited          bool
//	Agents           []AgentVersion
//	Findings         []Finding
type Cluster = wire.Cluster

// AddMember asks the leader to add a node as a non-voter. Unless NonVoter is set, the
// node is promoted once it has caught up.
//
//	RaftID   string
//	Peer     string
//	NonVoter bool
type AddMember = wire.AddMember

// Transfer asks the leader to transfer leadership to a member or, if To is empty, to
// the most up-to-date voter.
//
//	To string
type Transfer = wire.Transfer

// LogLevels are one node's current log levels: trace, debug, info, warn or error. They
// last until the process exits.
//
//	Level      string
//	Subsystems map[string]string
type LogLevels = wire.LogLevels

// SetLogLevel changes the level of one subsystem, or of all if Subsystem is empty.
//
//	Subsystem string
//	Level     string
type SetLogLevel = wire.SetLogLevel

// JoinToken lets one new node join until it expires. Its secret is returned only when
// it is created.
//
//	ID      string
//	Node    string
//	By      string
//	Made    time.Time
//	Expires time.Time
//	UsedBy  string
//	Used    *time.Time
type JoinToken = wire.JoinToken

// JoinTokens lists tokens, sorted by ID. Used and expired tokens are listed for a
// week.
//
//	Tokens []JoinToken
type JoinTokens = wire.JoinTokens

// MakeJoinToken is a request for a join token.
//
//	Node        string
//	LifeSeconds int64
//	Token       string
type MakeJoinToken = wire.MakeJoinToken

// MadeJoinToken is a new token with its secret, which the joining node needs. The
// cluster does not store the secret.
//
//	JoinToken
//	Token string
type MadeJoinToken = wire.MadeJoinToken

// Aggregate is an aggregate that has a name or providers.
//
//	UUID      string
//	Name      string
//	Providers int
type Aggregate = wire.Aggregate

// Aggregates is a list of aggregates by UUID.
//
//	State
//	Aggregates []Aggregate
//	Next       string
type Aggregates = wire.Aggregates

// NameAggregate gives an aggregate a name. Aggregate is a UUID.
//
//	Aggregate string
//	Name      string
type NameAggregate = wire.NameAggregate

// NameConsumer gives a consumer a name. Consumer is a UUID.
//
//	Consumer string
//	Name     string
type NameConsumer = wire.NameConsumer

// Question is a scheduling query: resources that must be free in one provider tree,
// and further conditions. Find returns its candidates, and Explain reports why there
// are none.
//
//	Groups        []Group
//	Query         string
//	GPUs          *GPUs
//	Isolate       bool
//	SameSubtree   [][]string
//	RootTraits    []string
//	RootForbidden []string
//	Below         string
//	InOne         string
//	Prefer        string
//	Avoid         []string
//	Project       string
//	Limit         int64
//	After         *Txn
type Question = wire.Question

// Group lists the requirements that one provider must meet. In the unnamed group, each
// class may come from a different provider of the tree. Aggregates are given by UUID or
// name.
//
//	Name          string
//	Resources     map[string]int64
//	Traits        []string
//	AnyTraits     [][]string
//	Forbidden     []string
//	Aggregates    []string
//	AnyAggregates [][]string
//	NotAggregates []string
//	InTree        string
type Group = wire.Group

// Candidates lists the ways to satisfy a Question.
//
//	State
//	Candidates []Candidate
//	Complete   bool
//	Exceeds    *LimitExceeded
type Candidates = wire.Candidates

// Candidate is one set of allocations that satisfies a Question.
//
//	Allocations []CandidateAllocation
//	Groups      map[string][]string
//	Apart       *Apart
//	Untaken     []Untaken
type Candidate = wire.Candidate

// Apart names the branches directly under a provider. The trait COMPUTE_NODE on each
// branch marks them as separate machines; on the provider, it marks them as one.
//
//	In       string
//	Branches []string
type Apart = wire.Apart

// Untaken is a requested trait, or set of alternatives, with the name of a provider
// that has it and one of that provider's classes.
//
//	Traits   string
//	Provider string
//	Class    string
type Untaken = wire.Untaken

// CandidateAllocation is what a candidate takes from one provider, and what that
// provider has free beforehand.
//
//	Provider  string
//	Name      string
//	Resources map[string]int64
//	Free      map[string]int64
//	GPU       string
type CandidateAllocation = wire.CandidateAllocation

// Audit is a page of a node's audit log, newest first.
//
//	Node    string
//	Records []AuditRecord
//	Next    string
type Audit = wire.Audit

// History is a page of an object's changes, newest first.
//
//	Node       string
//	Of         *HistoryOf
//	KnownSince time.Time
//	KnownIndex uint64
//	Records    []AuditRecord
//	Next       string
type History = wire.History

// HistoryOf selects the subject of a History.
//
//	Kind string
//	UUID string
//	Name string
type HistoryOf = wire.HistoryOf

// AuditRecord is an entry of the audit log: a change, or the reason for a gap.
//
//	Kind          string
//	Index         uint64
//	Term          uint64
//	Command       int
//	Time          time.Time
//	User          string
//	Project       string
//	System        bool
//	Action        string
//	APIRequest    string
//	Client        string
//	GlobalRequest string
//	RequestID     string
//	Ops           []string
//	Targets       []string
//	MoreTargets   int
//	Outcome       string
//	Replayed      bool
//	FirstIndex    uint64
//	Changes       []Change
//	MoreChanges   int
//	Did           []string
//	Gap           []uint64
type AuditRecord = wire.AuditRecord

// Change is one changed value. Before is absent if the value is new, and After is
// absent if it was removed.
//
//	Kind     string
//	Provider string
//	Name     string
//	Consumer string
//	Class    string
//	Field    string
//	Before   string
//	After    string
type Change = wire.Change

// OtherCluster is a cluster that a node was told to join although it already belongs
// to one.
//
//	ClusterID string
//	Peer      string
//	NodeID    string
type OtherCluster = wire.OtherCluster

// Happening is a recent event on a node, or a group of similar events.
//
//	Kind  string
//	What  string
//	Count int
//	First time.Time
//	Last  time.Time
//	Code  string
type Happening = wire.Happening

// Null returns a field that is present and null.
func Null[T any]() Nullable[T] { return wire.Null[T]() }

// Value returns a field that is present and has a value.
func Value[T any](v T) Nullable[T] { return wire.Value(v) }

// Event is an item from Client.Watch: a change or a progress report.
//
//	Cursor           string
//	Change           *AuditRecord
//	Providers        []Provider
//	RemovedProviders []string
//	Consumers        []Consumer
//	RemovedConsumers []string
//	Relist           bool
//	Members          string
//	Error            *Error
type Event = wire.Event

// Explanation reports why a Question has no candidates.
//
//	State
//	Trees        int64
//	Providers    int64
//	Found        int64
//	Elsewhere    int64
//	Apart        int64
//	Taken        int64
//	OutOfService int64
//	Never        int64
//	Conditions   []Condition
//	Nearest      []Miss
//	GPUModels    []GPUModel
//	Cut          bool
//	Exceeds      *LimitExceeded
type Explanation = wire.Explanation

// Condition is one condition of a Question, with what remains after applying it.
//
//	Kind       string
//	Group      string
//	Detail     string
//	Amount     int64
//	Trees      int64
//	Providers  int64
//	Without    int64
//	Lower      int64
//	LowerTrees int64
type Condition = wire.Condition

// Miss is a tree that does not satisfy a Question.
//
//	Provider string
//	Name     string
//	Verdict  string
//	Lacks    []Lack
type Miss = wire.Miss

// Lack is one provider's shortfall.
//
//	Provider    string
//	Name        string
//	Condition   int64
//	Free        int64
//	Missing     int64
//	Outage      *Outage
//	Most        int64
//	Holders     []Holder
//	MoreHolders int64
type Lack = wire.Lack

// Holder is a consumer and its allocation of one class on one provider. Consumer is a
// UUID.
//
//	Consumer string
//	Name     string
//	Amount   int64
//	On       []string
//	Since    time.Time
//	User     string
//	Details  *ConsumerDetails
type Holder = wire.Holder

// Unmet lists the Placement API queries for which one node found no candidates.
//
//	Questions []UnmetQuestion
type Unmet = wire.Unmet

// UnmetQuestion is a query without candidates, with the explanation at that time.
//
//	At          time.Time
//	Request     string
//	Global      string
//	Query       string
//	Explanation *Explanation
type UnmetQuestion = wire.UnmetQuestion

// Fit asks how many times each of several queries can be satisfied.
//
//	Questions []Question
//	After     *Txn
type Fit = wire.Fit

// Fittings holds the results of a Fit, in the order of its queries.
//
//	State
//	Fittings []Fitting
type Fittings = wire.Fittings

// Fitting is the number of times that one query can be satisfied.
//
//	Times   int64
//	Exact   bool
//	Trees   int64
//	Ends    string
//	Limit   *Limit
//	Problem string
type Fitting = wire.Fitting

// StandardNames are resource classes and traits that are standard in a newer release
// of OpenStack.
//
//	ResourceClasses []string
//	Traits          []string
type StandardNames = wire.StandardNames

// FindClaim finds and claims resources that satisfy a Question, once for each of
// several new consumers. It is atomic. Consumers are UUIDs.
//
//	Question     Question
//	Count        int64
//	Consumers    []string
//	Name         string
//	Project      string
//	User         string
//	Type         string
//	Spread       string
//	Together     string
//	LeaseSeconds int64
//	ForSeconds   int64
//	GraceSeconds int64
//	WaitSeconds  int64
//	Ticket       string
//	Within       []string
//	Details      *ConsumerDetails
type FindClaim = wire.FindClaim

// Chosen lists the allocations that FindClaim made for one consumer, which it names by its UUID.
//
//	Consumer    string
//	Name        string
//	Allocations []ChosenAllocation
//	Apart       *Apart
//	Fence       uint64
//	ForSeconds  int64
//	Backfill    bool
type Chosen = wire.Chosen

// ChosenAllocation is a consumer's allocation on one provider.
//
//	Provider  string
//	Name      string
//	Resources map[string]int64
type ChosenAllocation = wire.ChosenAllocation

// UsageQuery selects and groups allocation totals.
//
//	By            []string
//	Project       string
//	User          string
//	Type          string
//	ResourceClass string
//	Below         string
//	Limit         int64
//	After         *Txn
type UsageQuery = wire.UsageQuery

// Usages lists allocation totals, largest first.
//
//	State
//	Usages   []Usage
//	Complete bool
type Usages = wire.Usages

// Usage is the total of one group of allocations: by project, user, type and class, as
// far as the query groups by them.
//
//	Project   string
//	User      string
//	Type      string
//	Class     string
//	Consumers int64
//	Resources map[string]int64
//	Capacity  int64
type Usage = wire.Usage

// FlavorFittings reports how many more instances fit of each flavor configured on a
// node.
//
//	State
//	Flavors []FlavorFitting
type FlavorFittings = wire.FlavorFittings

// FlavorFitting reports how many more instances of one flavor fit.
//
//	Flavor   string
//	Question string
//	Fitting
type FlavorFitting = wire.FlavorFitting

// Finding is the result of one health check of the cluster.
//
//	Check   string
//	About   string
//	Verdict string
//	Found   string
//	Fix     string
type Finding = wire.Finding

// Cordon takes a provider and its descendants out of service.
//
//	By     string
//	Since  time.Time
//	Reason string
type Cordon = wire.Cordon

// CordonProvider cordons a provider in a transaction.
//
//	Provider string
//	Reason   string
//	By       string
//	Since    *time.Time
type CordonProvider = wire.CordonProvider

// UncordonProvider removes a provider's own cordon in a transaction.
//
//	Provider string
type UncordonProvider = wire.UncordonProvider

// Outage reports that a provider is out of service, and why.
//
//	Cause    string
//	Provider string
//	Name     string
//	By       string
//	Since    *time.Time
//	Reason   string
type Outage = wire.Outage

// Heartbeat reports that a host's agent is alive.
//
//	EverySeconds int64
//	Usage        *HostUsage
type Heartbeat = wire.Heartbeat

// HeartbeatAnswer is the response to a Heartbeat. It reports whether the host is out
// of service.
//
//	State
//	OutOfService *Outage
//	Watch        bool
type HeartbeatAnswer = wire.HeartbeatAnswer

// OverviewOutage reports what is out of service in an Overview.
//
//	At        int64
//	Providers int64
//	Outage
type OverviewOutage = wire.OverviewOutage

// Hold is a claim that ends by itself: at a set time, or once its holder has been silent for
// its lease. Consumer is a UUID.
//
//	Consumer         string
//	Name             string
//	Project          string
//	User             string
//	Until            *time.Time
//	GraceUntil       *time.Time
//	Latest           *time.Time
//	StopsAt          *time.Time
//	StopsWith        string
//	UncertainSeconds int64
//	LeaseSeconds     int64
//	GraceSeconds     int64
//	Fence            uint64
//	Holder           uint64
//	Allocations      []ChosenAllocation
//	CanceledBy       string
//	IdleStopAt       *time.Time
//	IdleReason       string
//	Details          *ConsumerDetails
type Hold = wire.Hold

// HoldRequest is a new end for a claim that has one.
//
//	ForSeconds   int64
//	LeaseSeconds int64
//	KeepEnd      bool
type HoldRequest = wire.HoldRequest

// HoldConsumer sets the end of a claim in the same transaction, or changes that of an
// existing claim. Consumer is a UUID.
//
//	Consumer     string
//	ForSeconds   int64
//	LeaseSeconds int64
type HoldConsumer = wire.HoldConsumer
