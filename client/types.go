package client

import "github.com/treenode/treenode/transport/wire"

// The words of package wire, which this package's methods take and return. They are
// the same types under another name: a program needs one import only.

// Inventory is what a provider has of one resource class. In requests zero (or
// an absent field) means the default: reserved 0, min_unit 1, max_unit
// 2147483647, step_size 1, allocation_ratio 1.
//
//	Total           int64
//	Reserved        int64
//	MinUnit         int64
//	MaxUnit         int64
//	StepSize        int64
//	AllocationRatio float64
//	NoRatio         bool
type Inventory = wire.Inventory

// InventoryUsage is an inventory as the server tells it: with the amount that
// is claimed and the capacity int((total-reserved)*allocation_ratio).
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

// Provider is everything about one provider.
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

// State tells which state an answer shows. Index is the Raft log index applied
// (give it back with consistency=session), Revision counts accepted mutations.
//
//	Index    uint64
//	Revision uint64
type State = wire.State

// Providers is a list of providers; where it shows a tree, parents come before
// their children. Next is set when there are more: pass it as "after".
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
//	LeaseSeconds int64
//	Fence        uint64
//	CreatedAt    time.Time
//	UpdatedAt    time.Time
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

// ChangedQuery asks whether parts of a provider differ from the ones given; a
// part that is absent is not looked at.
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
type Digest = wire.Digest

// Result is the answer to a mutation.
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
//	Waiting      *Waiting
type Result = wire.Result

// Generation is the generation of a provider or consumer.
//
//	UUID       string
//	Generation uint64
type Generation = wire.Generation

// Member is one node of the cluster as the leader's configuration has it.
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
//	Certificates      []Certificate
type Member = wire.Member

// Certificate is one that a node uses.
//
//	Use   string
//	Ends  time.Time
//	Hosts []string
type Certificate = wire.Certificate

// Cluster describes the cluster as one node sees it.
//
//	ClusterID     string
//	NodeID        string
//	State         string
//	LeaderID      string
//	LeaderAPI     string
//	Term          uint64
//	Commit        uint64
//	Applied       uint64
//	Trouble       string
//	Failures      int
//	Members       []Member
//	Encryption    *Encryption
//	OtherClusters []OtherCluster
//	SilentHosts   *SilentHosts
//	Lately        []Happening
//	SetAside      []string
//	Findings      []Finding
type Cluster = wire.Cluster

// Encryption is what the node that answers encrypts in its data directory.
//
//	Active string
//	InUse  []string
//	Plain  bool
type Encryption = wire.Encryption

// AddMember asks the leader to take a node in, first as a non-voter; it is
// promoted once it has caught up, unless NonVoter.
//
//	RaftID   string
//	Peer     string
//	NonVoter bool
type AddMember = wire.AddMember

// Transfer asks the leader to hand leadership to a member, or to the most
// caught-up voter where To is empty.
//
//	To string
type Transfer = wire.Transfer

// LogLevels are the levels at which one node logs, until its process ends: trace,
// debug, info, warn or error.
//
//	Level      string
//	Subsystems map[string]string
type LogLevels = wire.LogLevels

// SetLogLevel changes the level of one subsystem or, where Subsystem is empty, of
// all.
//
//	Subsystem string
//	Level     string
type SetLogLevel = wire.SetLogLevel

// JoinToken lets one new node join, until it expires. Its secret is told once, to
// whoever makes it.
//
//	ID      string
//	Node    string
//	By      string
//	Made    time.Time
//	Expires time.Time
//	UsedBy  string
//	Used    *time.Time
type JoinToken = wire.JoinToken

// JoinTokens lists tokens, also used and expired ones for a week, sorted by id.
//
//	Tokens []JoinToken
type JoinTokens = wire.JoinTokens

// MakeJoinToken asks for a token.
//
//	Node        string
//	LifeSeconds int64
type MakeJoinToken = wire.MakeJoinToken

// MadeJoinToken is a token with its text, which the node is started with. It is
// nowhere kept.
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

// NameAggregate gives an aggregate a name.
//
//	Aggregate string
//	Name      string
type NameAggregate = wire.NameAggregate

// NameConsumer gives a consumer a name.
//
//	Consumer string
//	Name     string
type NameConsumer = wire.NameConsumer

// Question is what somebody looks for: resources that one tree of providers has free,
// under conditions. Find answers with the ways to get them, Explain with what is in
// the way.
//
//	Groups        []Group
//	Query         string
//	Isolate       bool
//	SameSubtree   [][]string
//	RootTraits    []string
//	RootForbidden []string
//	Below         string
//	InOne         string
//	Prefer        string
//	Project       string
//	Limit         int64
//	After         *Txn
type Question = wire.Question

// Group is what one provider has to have. Of the group without a name, each class may
// come from another provider of the tree.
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

// Candidates are the ways to get what a question asks for.
//
//	State
//	Candidates []Candidate
//	Complete   bool
//	Exceeds    *LimitExceeded
type Candidates = wire.Candidates

// Candidate is one way to get all that is asked for.
//
//	Allocations []CandidateAllocation
//	Groups      map[string][]string
//	Apart       *Apart
//	Untaken     []Untaken
type Candidate = wire.Candidate

// Apart are the names of branches directly below a provider. The trait COMPUTE_NODE on each
// tells that they are machines; on the provider, that it is one.
//
//	In       string
//	Branches []string
type Apart = wire.Apart

// Untaken is a trait, or several of which one is asked for, with the name of a provider that
// has it, and a class that this one has.
//
//	Traits   string
//	Provider string
//	Class    string
type Untaken = wire.Untaken

// CandidateAllocation is what a candidate takes of one provider, and what that has
// free before.
//
//	Provider  string
//	Name      string
//	Resources map[string]int64
//	Free      map[string]int64
type CandidateAllocation = wire.CandidateAllocation

// Audit is a page of what a node's audit says, the newest first.
//
//	Node    string
//	Records []AuditRecord
//	Next    string
type Audit = wire.Audit

// History is a page of what became of something, the newest first.
//
//	Node       string
//	Of         *HistoryOf
//	KnownSince time.Time
//	KnownIndex uint64
//	Records    []AuditRecord
//	Next       string
type History = wire.History

// HistoryOf is what a history is about.
//
//	Kind string
//	UUID string
//	Name string
type HistoryOf = wire.HistoryOf

// AuditRecord is a line of an audit: a change, or why some are missing.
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

// Change is a value that was changed. Before is missing where there was none, After where
// there is none.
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

// OtherCluster is a cluster that a node was told to join while it has one of its own.
//
//	ClusterID string
//	Peer      string
//	NodeID    string
type OtherCluster = wire.OtherCluster

// SilentHosts are hosts whose agents have missed their calls.
//
//	Count     int
//	Of        int
//	Since     time.Time
//	InService bool
type SilentHosts = wire.SilentHosts

// Happening is one thing that a node went through, or several that were alike.
//
//	Kind  string
//	What  string
//	Count int
//	First time.Time
//	Last  time.Time
type Happening = wire.Happening

// Null is a field that is present and null.
func Null[T any]() Nullable[T] { return wire.Null[T]() }

// Value is a field with a value.
func Value[T any](v T) Nullable[T] { return wire.Value(v) }

// Event is what Client.Watch tells: a change, or how far the cluster is.
//
//	Cursor           string
//	Change           *AuditRecord
//	Providers        []Provider
//	RemovedProviders []string
//	Consumers        []Consumer
//	RemovedConsumers []string
//	Error            *Error
type Event = wire.Event

// Explanation tells what is in the way of a question.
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
//	Cut          bool
//	Exceeds      *LimitExceeded
type Explanation = wire.Explanation

// Condition is one part of a question, with what it leaves.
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

// Miss is a tree without an answer.
//
//	Provider string
//	Name     string
//	Verdict  string
//	Lacks    []Lack
type Miss = wire.Miss

// Lack is what one provider lacks to do its part.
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

// Holder is a consumer with what it claims of one class of one provider.
//
//	Consumer string
//	Name     string
//	Amount   int64
//	On       []string
//	Since    time.Time
type Holder = wire.Holder

// Unmet are questions that the Placement API of one node found no answer to.
//
//	Questions []UnmetQuestion
type Unmet = wire.Unmet

// UnmetQuestion is one of them, with what was in the way at that time.
//
//	At          time.Time
//	Request     string
//	Global      string
//	Query       string
//	Explanation *Explanation
type UnmetQuestion = wire.UnmetQuestion

// Fit asks how often each of several questions can be met.
//
//	Questions []Question
//	After     *Txn
type Fit = wire.Fit

// Fittings are the answers, in the order of the questions.
//
//	State
//	Fittings []Fitting
type Fittings = wire.Fittings

// Fitting is how often one question can be met.
//
//	Times   int64
//	Exact   bool
//	Trees   int64
//	Ends    string
//	Limit   *Limit
//	Problem string
type Fitting = wire.Fitting

// StandardNames are resource classes and traits that a newer release of OpenStack has as
// standard ones.
//
//	ResourceClasses []string
//	Traits          []string
type StandardNames = wire.StandardNames

// FindClaim claims what a question asks for, once for each of several new consumers: for
// all or for none.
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
//	WaitSeconds  int64
//	Ticket       string
type FindClaim = wire.FindClaim

// Chosen is what a consumer has got.
//
//	Consumer    string
//	Name        string
//	Allocations []ChosenAllocation
//	Apart       *Apart
//	Fence       uint64
type Chosen = wire.Chosen

// ChosenAllocation is what it has got of one provider.
//
//	Provider  string
//	Name      string
//	Resources map[string]int64
type ChosenAllocation = wire.ChosenAllocation

// UsageQuery asks who holds how much.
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

// Usages are what consumers hold, those first that hold most.
//
//	State
//	Usages   []Usage
//	Complete bool
type Usages = wire.Usages

// Usage is what the consumers of one project, user, type and class hold together, as far
// as these were to be told apart.
//
//	Project   string
//	User      string
//	Type      string
//	Class     string
//	Consumers int64
//	Resources map[string]int64
//	Capacity  int64
type Usage = wire.Usage

// Overview tells how full providers are that stand side by side.
//
//	State
//	Names      []string
//	Sizes      []int64
//	Classes    []OverviewClass
//	Aggregates []OverviewAggregate
//	Places     []OverviewPlace
//	In         []int64
//	Outages    []OverviewOutage
//	Omitted    int64
type Overview = wire.Overview

// OverviewClass is a column of an Overview: how much the providers have of a class.
//
//	Class    string
//	Capacity []int64
//	Used     []int64
type OverviewClass = wire.OverviewClass

// OverviewPlace is a provider of an Overview that only holds others together.
//
//	Name string
//	In   int64
type OverviewPlace = wire.OverviewPlace

// OverviewAggregate is an aggregate with its members in an Overview.
//
//	UUID    string
//	Name    string
//	Members []int64
type OverviewAggregate = wire.OverviewAggregate

// OverviewQuery asks for the devices of some providers; see Client.Devices.
//
//	Of    []string
//	Class string
type OverviewQuery = wire.OverviewQuery

// OverviewDevices are the devices of some providers.
//
//	State
//	Devices []OverviewDevice
type OverviewDevices = wire.OverviewDevices

// OverviewDevice is a provider that has some of a class, with those who hold it.
//
//	Name         string
//	In           int64
//	Capacity     int64
//	Used         int64
//	OutOfService *Outage
//	Holders      []Holder
type OverviewDevice = wire.OverviewDevice

// FlavorFittings are how many more fit of the flavors that a node was given.
//
//	State
//	Flavors []FlavorFitting
type FlavorFittings = wire.FlavorFittings

// FlavorFitting is how many more fit of one flavor.
//
//	Flavor   string
//	Question string
//	Fitting
type FlavorFitting = wire.FlavorFitting

// Finding is what one check of the cluster found.
//
//	Check   string
//	About   string
//	Verdict string
//	Found   string
//	Fix     string
type Finding = wire.Finding

// Cordon takes a provider, with all below it, out of service.
//
//	By     string
//	Since  time.Time
//	Reason string
type Cordon = wire.Cordon

// CordonProvider is Cordon in a transaction.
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

// Outage tells that a provider is out of service, and why.
//
//	Cause    string
//	Provider string
//	Name     string
//	By       string
//	Since    *time.Time
//	Reason   string
type Outage = wire.Outage

// Heartbeat says that the agent of a host is there.
//
//	EverySeconds int64
type Heartbeat = wire.Heartbeat

// HeartbeatAnswer tells whether a host whose agent calls is out of service.
//
//	State
//	OutOfService *Outage
type HeartbeatAnswer = wire.HeartbeatAnswer

// OverviewOutage tells what is out of service of an Overview.
//
//	At        int64
//	Providers int64
//	Outage
type OverviewOutage = wire.OverviewOutage

// Hold is a claim that ends by itself: at a set time, or once its holder has been silent for
// its lease.
//
//	Consumer     string
//	Name         string
//	Project      string
//	User         string
//	Until        *time.Time
//	GraceUntil   *time.Time
//	LeaseSeconds int64
//	Fence        uint64
//	Allocations  []ChosenAllocation
type Hold = wire.Hold

// HoldRequest is a new end for a claim that has one.
//
//	ForSeconds   int64
//	LeaseSeconds int64
type HoldRequest = wire.HoldRequest

// HoldConsumer gives a claim of the same transaction an end, or another's a new one.
//
//	Consumer     string
//	ForSeconds   int64
//	LeaseSeconds int64
type HoldConsumer = wire.HoldConsumer

// RenewedHolds tells which consumers have no claim with a lease any more.
//
//	Gone   []string
//	Index  uint64
//	Time   time.Time
//	Holds  []Hold
//	Losses []HoldLoss
type RenewedHolds = wire.RenewedHolds
