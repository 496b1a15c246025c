package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/claimcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/migratecmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/providercmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/usercmd"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

// repeatedCommands has a row for each way in which a command builds the line that repeats it after an unknown
// outcome. The rows run on the store of newRetryStore. DIR holds retryFiles, and ROOT is a small host.
var repeatedCommands = []string{
	"agent --once --root ROOT --run-dir DIR --no-locks",
	"aggregate add h1 spare",
	"aggregate create other",
	"aggregate remove h2 zone",
	"aggregate rename zone other",
	"aggregate replace h2 spare",
	"apply -f DIR/farm.yaml",
	"claim add a h2:DISK_GB=1",
	"claim add a VCPU=1",
	"claim drop a VCPU=1",
	"claim extend a --for +3h",
	"claim extend a --for 2h --shorten",
	"claim extend idle",
	"claim extend leased --for +1h",
	"claim move a --keep-source",
	"claim new h1:VCPU=1 --name new --for 1h --user ann",
	"claim new --find VCPU=1 --find DISK_GB=1 --count 2 --name new",
	"claim release a idle",
	"claim release --user ann",
	"claim replace a h1:VCPU=3 --name renamed",
	"claim require a VCPU --trait CUSTOM_OLD",
	"class create CUSTOM_NEW",
	"class delete CUSTOM_SPARE",
	"cordon h1 h2 --reason 'new kernel'",
	"device add h2 PCI_DEVICE:two",
	"device remove h2 PCI_DEVICE:one",
	"device replace h2 PCI_DEVICE:two",
	"drain for-drain --release --wait 1ms --yes",
	"inventory put h1 VCPU=64",
	"inventory remove h2 DISK_GB",
	"inventory replace h1 VCPU=64",
	"limit remove lab VCPU",
	"limit remove --user ann VCPU",
	"limit set lab VCPU=50",
	"provider create new --parent h1",
	"provider move h3 --parent h1",
	"provider populate -f DIR/populate.yaml",
	"provider remove h3 --subtree",
	"provider rename h3 h7",
	"provider rename h3 h7 --children",
	"reshape -f DIR/reshape.yaml",
	"run --anywhere --find MEMORY_MB=1 --wait 0 --for 1h -- sh -c 'exit 0'",
	"trait add h1 h3 CUSTOM_OLD",
	"trait create CUSTOM_NEW",
	"trait delete CUSTOM_SPARE",
	"trait remove h2 CUSTOM_OLD",
	"trait replace h2 CUSTOM_SPARE",
	"txn -f DIR/txn.yaml",
	"uncordon h3",
	"user add bob --roles reader,member",
	"user add ann --new-token",
	"user remove ann --release",
	"user remove ann --token-name default",
	"user set ann --project other",
}

var retryFiles = map[string]string{
	"farm.yaml":     "providers: [{name: h9, traits: [CUSTOM_NEW], aggregates: [other]}]",
	"populate.yaml": "providers: [{name: h9, inventories: {VCPU: {total: 8}}}]",
	"reshape.yaml":  "inventories: {h3: {DISK_GB: {total: 9}}}",
	"txn.yaml":      "ops: [{create_provider: {name: h9}}, {remove_provider: {provider: h3-disk}}]",
}

// unrepeatedCommands connect to a cluster, but never print a line that repeats them.
var unrepeatedCommands = []string{
	// These change nothing.
	"aggregate list", "audit show", "backup", "claim list", "claim show", "class list", "cluster digest", "cluster members", "cluster status",
	"cluster token list", "connection", "device list", "diff", "doctor", "export", "farm", "find", "fit", "health", "history",
	"inventory list", "jobs", "limit list", "logs", "provider list", "provider show", "status", "top", "trait list", "tree",
	"usage", "user list", "wait", "watch", "why",
	// These give other advice.
	"cancel", "cluster add", "cluster log-level", "cluster remove", "cluster test-webhook", "cluster token new", "cluster token revoke",
	"cluster transfer", "dismiss", "import", "invite", "retry", "submit",
}

func TestEveryCommandHasRetryRow(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
		if cmd.HasSubCommands() || cmd.Flag("endpoint") == nil {
			return
		}
		name := strings.TrimPrefix(cmd.CommandPath(), "treenode ")
		hasRow := slices.ContainsFunc(repeatedCommands, func(row string) bool { return strings.HasPrefix(row, name+" ") })
		exempt := slices.Contains(unrepeatedCommands, name) && cmd.Flag("request-id") == nil
		if !hasRow && !exempt {
			t.Errorf("%q has no row in repeatedCommands; if it never prints a line that repeats it, add it to unrepeatedCommands", name)
		}
	}
	visit(newRoot())
}

// After an unknown outcome of any of a command's writes, the printed line succeeds, and leaves the store as the
// undisturbed command does.
func TestPrintedLineRepeatsCommand(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range retryFiles {
		writeTestFile(t, filepath.Join(dir, name), text)
	}
	paths := strings.NewReplacer("DIR", dir, "ROOT", smallHost(t))
	before := newRetryStore(t).contents()
	for _, row := range repeatedCommands {
		t.Run(row, func(t *testing.T) {
			t.Parallel()
			line, undisturbed := paths.Replace(row), newRetryStore(t)
			undisturbed.succeed(line)
			writes, want := undisturbed.writes.Load(), undisturbed.contents()
			if writes == 0 || slices.Equal(before, want) {
				t.Fatalf("got %d writes with a request ID, want at least one that changes the store", writes)
			}
			if handlesSignals(line) {
				writes = 1 // the others are reports, whose failure is only a warning
			}
			for write := range writes {
				for _, tookEffect := range []bool{false, true} {
					t.Run(fmt.Sprintf("write %d took effect %t", write+1, tookEffect), func(t *testing.T) {
						s := newRetryStore(t)
						printed := s.interrupt(line, write+1, tookEffect)
						s.succeed(printed)
						if diff := cmp.Diff(want, s.contents()); diff != "" {
							t.Errorf("the store after %q (-want +got):\n%s", printed, diff)
						}
					})
				}
			}
		})
	}
}

// retryStore is a store that counts the requests that change it.
type retryStore struct {
	*userStore
	client    *client.Client
	writes    atomic.Int64
	annsToken string
}

func newRetryStore(t *testing.T) *retryStore {
	t.Helper()
	s := &retryStore{userStore: &userStore{Store: clienttest.New(t), t: t}}
	s.handler = api.New(s.Node, api.Config{Auth: s.userStore, OtherUsers: func(string) string { return "" }})
	s.failWrite(0, nil)
	var err error
	if s.client, err = client.New([]string{s.URL}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.client.Close)
	s.furnish()
	s.writes.Store(0)
	return s
}

func (s *retryStore) furnish() {
	ctx, id := s.t.Context(), func(n int) string { return consumerOfID(fmt.Sprintf("a%07d", n)) }
	must := func(_ wire.Result, err error) {
		s.t.Helper()
		if err != nil {
			s.t.Fatal(err)
		}
	}
	var err error
	if s.annsToken, err = s.client.AddUser(ctx, client.NewUser{Name: "ann", Project: "lab"}); err != nil {
		s.t.Fatal(err)
	}
	must(s.client.CreateTrait(ctx, "CUSTOM_OLD"))
	must(s.client.CreateTrait(ctx, "CUSTOM_SPARE"))
	must(s.client.CreateResourceClass(ctx, "CUSTOM_SPARE"))
	must(s.client.NameAggregate(ctx, id(10), "zone"))
	must(s.client.NameAggregate(ctx, id(11), "spare"))
	must(s.client.Populate(ctx,
		wire.PopulateProvider{UUID: id(21), Name: "h1", Inventories: map[string]wire.Inventory{"VCPU": {Total: 32}}},
		wire.PopulateProvider{
			UUID: id(22), Name: "h2", Traits: []string{"CUSTOM_OLD"}, Aggregates: []string{id(10)},
			Inventories: map[string]wire.Inventory{"VCPU": {Total: 32}, "DISK_GB": {Total: 9}, "PCI_DEVICE": {Total: 2}},
			Resources:   map[string][]wire.Device{"PCI_DEVICE": {{Identifier: "one"}}},
		},
		wire.PopulateProvider{UUID: id(25), Name: "for-run", Inventories: map[string]wire.Inventory{"MEMORY_MB": {Total: 2}}},
		wire.PopulateProvider{UUID: id(26), Name: "for-drain", Inventories: map[string]wire.Inventory{"IPV4_ADDRESS": {Total: 2}}},
		wire.PopulateProvider{UUID: id(23), Name: "h3"},
		wire.PopulateProvider{UUID: id(24), Name: "h3-disk", Parent: "h3"},
	))
	must(s.client.Cordon(ctx, "h3", ""))
	limit := int64(99)
	ops := []wire.Op{
		{SetLimit: &wire.SetLimit{Project: "lab", ResourceClass: "VCPU", Limit: &limit}},
		{SetUserLimit: &wire.SetUserLimit{User: "ann", ResourceClass: "VCPU", Limit: &limit}},
		{SetUserLimit: &wire.SetUserLimit{User: "ann", ResourceClass: wire.IdleClass, Limit: new(int64(3600))}},
	}
	claim := func(n int, name, user, provider string, lease int64) {
		allocations := []wire.Allocation{{Provider: provider, Resources: map[string]int64{"VCPU": 2}}}
		ops = append(ops,
			wire.Op{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: id(n), Project: "lab", User: user, Allocations: allocations}}}},
			wire.Op{Hold: &wire.HoldConsumer{Consumer: id(n), ForSeconds: 4 * 3600, LeaseSeconds: lease}},
			wire.Op{NameConsumer: &wire.NameConsumer{Consumer: id(n), Name: name}})
	}
	claim(3, "leased", "eva", "h2", 600)
	claim(4, "a", "ann", "h1", 0)
	claim(5, "idle", "ann", "h1", 0)
	for _, n := range []int{6, 7} { // these claims have no end, because drain waits five seconds after it has released a timed claim
		allocations := []wire.Allocation{{Provider: "for-drain", Resources: map[string]int64{"IPV4_ADDRESS": 1}}}
		ops = append(ops, wire.Op{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: id(n), Project: "lab", User: "eva", Allocations: allocations}}}})
	}
	must(s.client.Txn(ctx, wire.Txn{Ops: ops}))
	idle, _ := tree.ParseUUID(id(5))
	hold, _ := s.Node.View().Tree.HoldOf(idle)
	notice := tree.Txn{Ops: []tree.Op{tree.GiveIdleNotice{Consumer: idle, Revision: hold.Revision}}}
	requestID, _ := s.Node.RequestID() // Propose rejects a zero ID
	if result, err := s.Node.Propose(ctx, fsm.Command{RequestID: requestID, Txn: notice}); err != nil || result.Refused != nil {
		s.t.Fatal(err, result.Refused)
	}
}

// failWrite applies a fault to the store's nth write.
func (s *retryStore) failWrite(n int64, fault clienttest.Fault) {
	s.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) {
		isWrite := r.Header.Get(wire.HeaderRequestID) != "" && r.Method != http.MethodGet && !r.URL.Query().Has("dry_run")
		if isWrite && s.writes.Add(1) == n {
			fault(s.handler, w, r)
			return
		}
		s.handler.ServeHTTP(w, r)
	})
}

// handlesSignals reports whether a command treats Ctrl-C as a request to stop, and not as a failure.
func handlesSignals(line string) bool {
	return strings.HasPrefix(line, "agent ") || strings.HasPrefix(line, "run ")
}

// interrupt runs a command line, makes it give up while its nth write has no response, and returns the line that it
// prints. It needs no timeout: the command ends as after Ctrl-C, or else because its token is no longer accepted.
func (s *retryStore) interrupt(line string, n int64, tookEffect bool) string {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	s.failWrite(n, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if tookEffect {
			store.ServeHTTP(httptest.NewRecorder(), r)
		}
		if handlesSignals(line) {
			s.Always(clienttest.Refuse(wire.CodeUnauthenticated))
		} else {
			cancel()
		}
		clienttest.LostRequest(store, w, r)
	})
	_, err := s.execute(ctx, line)
	s.failWrite(0, nil)
	_, printed, found := strings.Cut(fmt.Sprint(err), "\n  treenode ")
	if !found || !strings.Contains(err.Error(), string(wire.CodeOutcomeUnknown)) {
		s.t.Fatalf("got the error %v, want an unknown outcome and a line to run", err)
	}
	printed, _, _ = strings.Cut(printed, "\n")
	return printed
}

func (s *retryStore) succeed(line string) string {
	s.t.Helper()
	out, err := s.execute(s.t.Context(), line)
	if err != nil {
		s.t.Fatalf("treenode %s: got the error %v, want none", line, err)
	}
	return out
}

var (
	shellWord   = regexp.MustCompile(`'[^']*'|\S+`)
	anyUUID     = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)
	anyTime     = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)
	hashOrIndex = regexp.MustCompile(`[0-9a-f]{64}|"(fence|index|revision)":\s*\d+`)
)

// execute runs a command line against the store, and returns its standard output.
func (s *retryStore) execute(ctx context.Context, line string) (string, error) {
	args := shellWord.FindAllString(line, -1)
	if !slices.Contains(args, "--endpoint") {
		args = slices.Insert(args, 1, "--endpoint="+s.URL)
	}
	for i, arg := range args {
		args[i] = strings.Trim(arg, "'")
	}
	if args[0] == "run" { // it needs processes of its own
		out, errs, code := run(s.t, "", args...)
		if code != cmdutil.ExitOK {
			return out, errors.New(errs)
		}
		return out, nil
	}
	var out bytes.Buffer
	root := rootFor(args[0])
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(new(bytes.Buffer))
	err := root.ExecuteContext(ctx)
	return out.String(), err
}

// rootFor returns a root that has the named command. For the frequent commands it omits all others, because
// building them would take most of the test's time.
func rootFor(name string) *cobra.Command {
	newCommand := map[string]func() *cobra.Command{
		"aggregate": providercmd.NewAggregate, "claim": claimcmd.NewClaim, "class": providercmd.NewClass,
		"device": providercmd.NewDevice, "export": migratecmd.NewExport, "inventory": providercmd.NewInventory,
		"limit": claimcmd.NewLimit, "provider": providercmd.NewProvider, "trait": providercmd.NewTrait, "user": usercmd.NewUser,
	}[name]
	if newCommand == nil {
		return newRoot()
	}
	root := newEmptyRoot()
	root.AddCommand(newCommand())
	addAliases(root)
	cmdutil.AcceptTypedValues(root)
	return root
}

// contents returns what the store holds, without new UUIDs and secrets, and with times in hours from now.
func (s *retryStore) contents() []string {
	s.t.Helper()
	lines := strings.Split(strings.TrimSpace(s.succeed("export")), "\n")
	lines = lines[1 : len(lines)-1] // the header and the checksum
	for a, err := range s.client.Aggregates(s.t.Context(), "") {
		lines = append(lines, fmt.Sprintf("aggregate %s: %s, %v", a.UUID, a.Name, err))
	}
	jobs, jobsErr := s.client.Jobs(s.t.Context(), wire.JobQuery{})
	users, usersErr := s.client.Users(s.t.Context())
	if err := errors.Join(jobsErr, usersErr); err != nil {
		s.t.Fatal(err)
	}
	for _, u := range users {
		lines = append(lines, fmt.Sprintf("user %s: %s, %s, %d tokens", u.Name, u.Project, u.Roles, len(u.Tokens)))
	}
	if _, ok := s.Node.View().Tree.UserByToken(usertoken.Sum(s.annsToken)); ok {
		lines = append(lines, "ann has her first token")
	}
	for _, j := range jobs.Jobs {
		lines = append(lines, fmt.Sprintf("job %s: %s", j.Name, j.State))
	}
	if hold, _, err := s.client.HoldOf(s.t.Context(), consumerOfID("a0000005"), ""); err == nil && hold.IdleStopAt != nil {
		lines = append(lines, "idle notice")
	}
	for i, line := range lines {
		line = anyUUID.ReplaceAllStringFunc(line, func(id string) string {
			if id == consumerOfID(id[:8]) {
				return id
			}
			return "NEW"
		})
		line = anyTime.ReplaceAllStringFunc(line, func(text string) string {
			at, _ := time.Parse(time.RFC3339, text) // the pattern has checked it
			return time.Until(at).Round(time.Hour).String()
		})
		lines[i] = hashOrIndex.ReplaceAllString(line, "")
	}
	// The claim of a "run" that has given up remains until its lease ends. Only "run" claims memory, and has no name.
	lines = slices.DeleteFunc(lines, func(line string) bool {
		return strings.Contains(line, `"MEMORY_MB":1}`) || strings.Contains(line, `"for-run"`) || strings.HasPrefix(line, "job : running")
	})
	slices.Sort(lines)
	return lines
}

func TestExtendWithRequestIDStillNeedsDuration(t *testing.T) {
	s := newRetryStore(t)
	_, err := s.execute(t.Context(), "claim extend a --request-id "+uuid.Must(uuid.NewV7()).String())
	if got := cmdutil.ExitCode(err); got != cmdutil.ExitUsage {
		t.Errorf("got exit code %d, want %d: %v", got, cmdutil.ExitUsage, err)
	}
}

func TestDrainWarnsOfEndlessWait(t *testing.T) {
	s := newRetryStore(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const want = "--wait 0s waits without a time limit"
	stderr := &cancelingWriter{text: want, cancel: cancel}
	root := newRoot()
	root.SetArgs([]string{"drain", "h1", "--release", "--wait", "0", "--yes", "--endpoint", s.URL})
	root.SetOut(io.Discard)
	root.SetErr(stderr)
	if err := root.ExecuteContext(ctx); !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("got the error %v and no warning, want %q", err, want)
	}
}

// cancelingWriter calls cancel when text is written to it.
type cancelingWriter struct {
	text   string
	cancel func()
}

func (w *cancelingWriter) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(w.text)) {
		w.cancel()
	}
	return len(p), nil
}
