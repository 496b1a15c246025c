package tree

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
	"testing"
)

// opTypes are the names of the types that implement Op, read from the package's
// source: those with an apply method on a draft.
func opTypes(t testing.TB) []string {
	t.Helper()
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), e.Name(), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || fn.Name.Name != "apply" || fn.Recv == nil {
				continue
			}
			if name, ok := fn.Recv.List[0].Type.(*ast.Ident); ok {
				names = append(names, name.Name)
			}
		}
	}
	if len(names) < 10 {
		t.Fatalf("found only %v", names)
	}
	slices.Sort(names)
	return names
}

// everyKind returns the kind of every operation, once per mode for types that have modes.
func everyKind(t testing.TB) []string {
	t.Helper()
	var all []string
	for _, name := range opTypes(t) {
		ops := kindsOf[name]
		if len(ops) == 0 {
			t.Errorf("no kind is listed for the operation %s", name)
		}
		for _, op := range ops {
			all = append(all, op.Kind())
		}
	}
	return all
}

var kindsOf = map[string][]Op{
	"CreateProvider":      {CreateProvider{}},
	"RemoveProvider":      {RemoveProvider{}},
	"RenameProvider":      {RenameProvider{}},
	"MoveProvider":        {MoveProvider{}},
	"Populate":            {Populate{}},
	"SetInventories":      {SetInventories{}},
	"PutInventories":      {PutInventories{}},
	"RemoveInventories":   {RemoveInventories{}},
	"ChangeTraits":        {ChangeTraits{Mode: Set}, ChangeTraits{Mode: Add}, ChangeTraits{Mode: Remove}},
	"ChangeAggregates":    {ChangeAggregates{Mode: Set}, ChangeAggregates{Mode: Add}, ChangeAggregates{Mode: Remove}},
	"ChangeResources":     {ChangeResources{Mode: Set}, ChangeResources{Mode: Add}, ChangeResources{Mode: Remove}},
	"Claim":               {Claim{}},
	"Release":             {Release{}},
	"ReleaseClean":        {ReleaseClean{}},
	"OpenPools":           {OpenPools{}},
	"ClosePools":          {ClosePools{}},
	"Reshape":             {Reshape{}},
	"CreateResourceClass": {CreateResourceClass{}},
	"RenameResourceClass": {RenameResourceClass{}},
	"RemoveResourceClass": {RemoveResourceClass{}},
	"CreateTrait":         {CreateTrait{}},
	"RemoveTrait":         {RemoveTrait{}},
	"RaiseGenerations":    {RaiseGenerations{}},
	"SetName":             {SetName{Of: OfAggregate}, SetName{Of: OfConsumer}},
	"AddStandardNames":    {AddStandardNames{}},
	"CordonProvider":      {CordonProvider{}},
	"UncordonProvider":    {UncordonProvider{}},
	"SetHold":             {SetHold{}},
	"EndHolds":            {EndHolds{}},
	"SetLimit":            {SetLimit{}},
	"SetHeartbeats":       {SetHeartbeats{}},
	"SetDetails":          {SetDetails{}},
	"SetUserLimit":        {SetUserLimit{}},
	"AddUser":             {AddUser{}},
	"FoundUsers":          {FoundUsers{}},
	"UpdateUser":          {UpdateUser{}},
	"SetUserToken":        {SetUserToken{}},
	"AddUserToken":        {AddUserToken{}},
	"SetOperator":         {SetOperator{}},
	"SetLastSeen":         {SetLastSeen{}},
	"HandOver":            {HandOver{}},
	"SubmitJob":           {SubmitJob{}},
	"StartJob":            {StartJob{}},
	"EndJob":              {EndJob{}},
	"CancelJobs":          {CancelJobs{}},
	"InterruptJobs":       {InterruptJobs{}},
	"DismissJobs":         {DismissJobs{}},
	"SetOuter":            {SetOuter{}},
	"MarkUnused":          {MarkUnused{}},
	"GiveIdleNotice":      {GiveIdleNotice{}},
	"WithdrawIdleNotice":  {WithdrawIdleNotice{}},
	"StopIdle":            {StopIdle{}},
	"AdoptClaims":         {AdoptClaims{}},
	"SetHoldTerms":        {SetHoldTerms{}},
	"Resume":              {Resume{}},
	"SetUnclaimed":        {SetUnclaimed{}},
	"RemoveUser":          {RemoveUser{}},
}

// Kinds are wire names, so they must be unique and stable.
func TestKinds(t *testing.T) {
	var want = []string{
		"claim", "create_provider", "create_resource_class", "create_trait", "move_provider", "populate",
		"put_inventories", "release", "remove_inventories", "remove_provider", "remove_resource_class",
		"remove_trait", "rename_provider", "rename_resource_class", "reshape", "set_inventories",
		"set_aggregates", "add_aggregates", "remove_aggregates", "set_resources", "add_resources",
		"remove_resources", "raise_generations", "add_standard_names", "name_aggregate", "name_consumer", "set_traits", "add_traits", "remove_traits",
		"cordon", "uncordon", "hold", "end_holds", "set_limit", "silence", "set_details", "set_user_limit",
		"add_user", "found_users", "update_user", "set_user_token", "remove_user", "resume", "set_unclaimed", "hold_terms",
		"add_user_token", "set_operator", "adopt", "last_seen", "hand_over", "submit_job", "start_job", "end_job", "cancel_jobs",
		"set_outer", "mark_unused", "give_idle_notice", "withdraw_idle_notice", "stop_idle", "dismiss_jobs", "interrupt_jobs",
		"release_clean", "open_pools", "close_pools",
	}
	got := everyKind(t)
	slices.Sort(got)
	slices.Sort(want)
	equal(t, "kinds", got, want)
}

// Every operation has targets, a summary and an action. Package api checks the actions against the
// policy.
func TestOpMetadata(t *testing.T) {
	for _, c := range faultCases {
		for _, op := range c.ops {
			var named []string
			for target := range Targets(op) {
				named = append(named, string(target.Noun)+":"+target.Name())
			}
			if len(named) == 0 && !strings.HasSuffix(op.Kind(), "_pools") { // these concern the whole state
				t.Errorf("%T has no targets, want at least one", op)
			}
			if !strings.HasPrefix(Summary(op), op.Kind()+" ") {
				t.Errorf("%T has the summary %q, want %q and details", op, Summary(op), op.Kind())
			}
			if Action(op) == "" {
				t.Errorf("%T has no action, want one", op)
			}
		}
	}
}

func TestTargets(t *testing.T) {
	for _, c := range []struct {
		op      Op
		targets string
		summary string
	}{
		{create(9, "x", "host"), "provider:x", "create_provider x below host"},
		{MoveProvider{ByName("host"), ByName("")}, "provider:host", "move_provider host to the roots"},
		{setInventories("nic", inv("VCPU", 1)), "provider:nic class:VCPU", "set_inventories 1 of nic"},
		{ChangeTraits{Add, ByUUID(testUUID(1)), []string{"CUSTOM_A"}}, "provider:" + testUUID(1).String() + " trait:CUSTOM_A", "add_traits 1 of " + testUUID(1).String()},
		{Claim{[]ConsumerClaim{consumerClaim(guest, alloc("nic", "VCPU", 1), alloc("nic", "PCPU", 1))}},
			"consumer:" + testUUID(guest).String() + " provider:nic provider:nic", "claim " + testUUID(guest).String() + ", 2 allocations"},
	} {
		var named []string
		for target := range Targets(c.op) {
			named = append(named, string(target.Noun)+":"+target.Name())
		}
		equal(t, "targets", strings.Join(named, " "), c.targets)
		equal(t, "summary", Summary(c.op), c.summary)
	}
	for range Targets(setInventories("nic", inv("VCPU", 1))) {
		break // the iterator must support stopping early
	}
}
