package setup

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

func addUser(name, role, token string) tree.Op {
	op := tree.AddUser{Name: name, Project: "admin", Roles: []string{role}, Token: wire.DefaultTokenName, Hash: usertoken.Sum(token)}
	if role == "agent" {
		op.Project = ""
	}
	return op
}

// archiveOf returns an archive in which the machine "box" has joined with the CA, and ops were applied.
func archiveOf(t *testing.T, ca string, ops ...tree.Op) *Archive {
	text, err := joinedUUID(ca, "box")
	if err != nil {
		t.Fatal(err)
	}
	id, ok := tree.ParseUUID(text)
	if !ok {
		t.Fatalf("got %q, want a UUID", text)
	}
	ops = append(ops, addUser("agent:box", "agent", usertoken.New()), tree.CreateProvider{UUID: id, Name: "box"})
	view := *storetest.New().View()
	if view.Tree, _, err = view.Tree.Apply(view.LogTime(), tree.Txn{Ops: ops}, nil); err != nil {
		t.Fatal(err)
	}
	return &Archive{archive.HeaderOf(&view), &view}
}

// inviteAndRead returns an invitation as join reads it.
func inviteAndRead(t *testing.T, c *Cluster, r InviteRequest) *Invitation {
	t.Helper()
	r.Warn = func(string) {}
	inv, err := c.Invite(t.Context(), r)
	var text bytes.Buffer
	if err == nil {
		err = inv.Write(&text)
	}
	if err == nil {
		inv, err = ReadInvitation(&text)
	}
	if err != nil {
		t.Fatal(err)
	}
	return inv
}

func userOf(a *Archive, token string) string {
	if u, found := a.View.Tree.UserByToken(usertoken.Sum(token)); found {
		return u.Name
	}
	return ""
}

func TestRestoreAdmitsAnAdministratorAndRevivesNoToken(t *testing.T) {
	t.Parallel()
	own, other := usertoken.New(), usertoken.New()
	for name, test := range map[string]struct {
		// archived are the archive's users, given the token of admin.login, whose user is ops.
		archived func(first string) []tree.Op
		// The user's own login is pia's. want is a prefix of the administrator's name.
		want     string
		newToken bool
	}{
		"the own login works":            {func(string) []tree.Op { return []tree.Op{addUser("pia", "admin", own)} }, "pia", false},
		"admin.login works":              {func(first string) []tree.Op { return []tree.Op{addUser("ops", "admin", first)} }, "ops", false},
		"the archive has another token":  {func(string) []tree.Op { return []tree.Op{addUser("ops", "admin", other)} }, "ops", true},
		"the own user is no admin":       {func(string) []tree.Op { return []tree.Op{addUser("pia", "user", own), addUser("ops", "admin", other)} }, "ops", true},
		"the archive knows neither user": {func(string) []tree.Op { return []tree.Op{addUser("bob", "admin", other)} }, "restore-", true},
	} {
		c := newSavedCluster(t, Node{"a", "10.0.0.1", 8778})
		backup, recorded := archiveOf(t, c.CA(), test.archived(c.adminToken)...), c.Machines["a"].AgentToken
		inv := inviteAndRead(t, c, InviteRequest{Name: "a", Archive: backup, Login: login.Login{User: "pia", Token: own}})
		if err := c.Save(); err != nil {
			t.Fatal(err)
		}
		admin, err := c.readLogin(RestoreLoginFile)
		if err != nil {
			t.Fatal(err)
		}
		if got := userOf(inv.Archive, admin.Token); !strings.HasPrefix(got, test.want) || (userOf(backup, admin.Token) == "") != test.newToken {
			t.Errorf("%s: got a login of %q, whose token was that of %q; want %s with a new token: %v", name, got, userOf(backup, admin.Token), test.want, test.newToken)
		}
		if got := userOf(inv.Archive, inv.AgentToken); got != "agent:a" {
			t.Errorf("%s: got an agent's token of %q, want agent:a", name, got)
		}
		for _, token := range []string{own, c.adminToken, recorded} {
			if got, want := userOf(inv.Archive, token), userOf(backup, token); got != want {
				t.Errorf("%s: got a token of the CA directory accepted for %q, want %q as in the archive", name, got, want)
			}
		}
	}
}

func TestRestoreRejectsWrongRequests(t *testing.T) {
	t.Parallel()
	c := newSavedCluster(t, Node{"a", "10.0.0.1", 8778})
	for want, r := range map[string]InviteRequest{
		"of another cluster": {Name: "a", Archive: archiveOf(t, newTestCluster(t, c.Nodes...).CA())},
		"add --node":         {Name: "b", Archive: archiveOf(t, c.CA())},
		"only nodes have":    {Name: "b", EncryptionKeys: testKeys(1)},
	} {
		_, err := c.Invite(t.Context(), r)
		wantError(t, err, want)
	}
	inv := inviteAndRead(t, c, InviteRequest{Name: "a", Archive: archiveOf(t, c.CA())})
	_, err := ReadInvitation(bytes.NewReader(inv.Encode()))
	wantError(t, err, "must follow it unchanged")

	running := discovery{clusterID: "old", endpoints: []string{"10.0.0.2:8778"}}
	in := &Installation{Invitation: inv, cluster: running}
	wantError(t, in.checkNoSecondCluster(datadir.Identity{}), "a second one")
	d := &draft{cluster: c, request: InviteRequest{Name: "a", Archive: inv.Archive}, inv: inv, facts: factsOf("recorded archive answered"), endpoints: running.endpoints}
	wantError(t, d.restore(), "still responds")
}

func TestRestoreWithAnOutdatedRecord(t *testing.T) {
	t.Parallel()
	gone, b, replaced, successor := Node{"gone", "10.0.0.1", 8778}, Node{"b", "10.0.0.2", 8778}, Node{"replaced", "10.0.0.3", 8778}, Node{"successor", "10.0.0.4", 8778}
	c := newSavedCluster(t, gone, b, replaced, successor)
	c.Machines["successor"] = Machine{Replaces: "replaced"}
	first := Node{"first", gone.Host, gone.Port}
	inv := inviteAndRead(t, c, InviteRequest{Name: "first", Node: &first, Archive: archiveOf(t, c.CA())})
	if want := []Node{b, successor, first}; !slices.Equal(inv.Nodes, want) || inv.Founds() {
		t.Errorf("got the nodes %v and founding: %v, want %v and no founding", inv.Nodes, inv.Founds(), want)
	}
	if got, want := c.MachinesToRestore(inv), []string{"b", "successor", "box"}; !slices.Equal(got, want) {
		t.Errorf("got the other machines %v, want %v", got, want)
	}
	if mustInvite(t, c, "b").Founds() {
		t.Error("got a founding invitation after the restore, want one that joins")
	}
}

func testKeys(fill byte) string {
	return "one:" + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{fill}, 32)) + "\n"
}

func TestJoinRestoresOnce(t *testing.T) {
	t.Parallel()
	c, dir := newSavedCluster(t, freeNode(t, "a")), t.TempDir()
	l, r := layoutBelow(dir), InviteRequest{Name: "a", Archive: archiveOf(t, c.CA()), EncryptionKeys: testKeys(1)}
	inv := inviteAndRead(t, c, r)
	if err := join(t, inv, dir); err != nil {
		t.Fatal(err)
	}
	if id, err := datadir.ReadAny(l.Data); err != nil || id.Format != datadir.FormatEncrypted || id.ClusterID == "" {
		t.Errorf("got the identity %+v and %v, want encrypted data of a cluster", id, err)
	}
	files := snapshot(t, dir)
	if !strings.Contains(files[l.nodeOptions()], l.keyFile()) || files[l.keyFile()] != "-rw------- "+r.EncryptionKeys {
		t.Errorf("got the options\n%s\nand the key file %.10s, want the keys in use with mode 0600", files[l.nodeOptions()], files[l.keyFile()])
	}
	if saved, _ := pem.Decode([]byte(strings.TrimPrefix(files[l.invitation()], "-rw------- "))); saved == nil || saved.Headers["Version"] != invitationVersion {
		t.Error("got a saved invitation with keys or an archive, want neither")
	}

	if err := os.WriteFile(l.keyFile(), []byte(testKeys(2)), 0o600); err != nil {
		t.Fatal(err)
	}
	files = snapshot(t, dir)
	if err := join(t, inv, dir); err != nil {
		t.Errorf("the same invitation again: got %v, want no error", err)
	}
	wantError(t, join(t, inviteAndRead(t, c, r), dir), "may be newer than the archive")
	wantError(t, join(t, inviteAndRead(t, c, InviteRequest{Name: "a", EncryptionKeys: r.EncryptionKeys}), dir), "never overwritten")
	if !maps.Equal(snapshot(t, dir), files) {
		t.Error("got changed files, want the data and the keys kept")
	}
}

func TestJoinAcceptsRestoredDataUntilANodeHasRunOnIt(t *testing.T) {
	t.Parallel()
	a := freeNode(t, "a")
	c := newSavedCluster(t, a, Node{"b", "127.0.0.2", a.Port})
	restoring := inviteAndRead(t, c, InviteRequest{Name: "a", Archive: archiveOf(t, c.CA())})
	restored := func() string {
		dir := t.TempDir()
		in := &Installation{Layout: layoutBelow(dir), Invitation: restoring, Report: t.Logf}
		if err := in.restoreData(new(undoLog), -1, -1); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	fresh, used := restored(), restored()
	if err := errors.Join(join(t, mustInvite(t, c, "a"), fresh), datadir.Starts{}.Save(layoutBelow(used).Data)); err != nil {
		t.Fatal(err)
	}
	wantError(t, join(t, mustInvite(t, c, "a"), used), "of another cluster")
}

func TestRestoreWithANewCAKeepsTheHosts(t *testing.T) {
	t.Parallel()
	c := newSavedCluster(t, Node{"a", "10.0.0.1", 8778})
	lost := newTestCluster(t, c.Nodes...).CA()
	oldID, _ := joinedUUID(lost, "box")
	newID, _ := joinedUUID(c.CA(), "box")
	a := archiveOf(t, lost)
	var err error
	a.View.Tree, _, err = a.View.Tree.Apply(a.View.LogTime(), tree.Txn{Ops: []tree.Op{
		tree.CreateResourceClass{Class: hostMark("").Class},
		tree.ChangeResources{Mode: tree.Add, Provider: tree.ByName("box"), Devices: []tree.Device{hostMark(oldID)}},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	inv := inviteAndRead(t, c, InviteRequest{Name: "a", Archive: a, NewCA: true})
	box, _ := inv.Archive.View.Tree.Find(tree.ByName("box"))
	if want := []tree.Device{hostMark(newID)}; box.UUID().String() != oldID || !slices.Equal(box.Devices(), want) {
		t.Errorf("got the host %v with %v, want %s with %v", box.UUID(), box.Devices(), oldID, want)
	}
	if got := c.MachinesToRestore(inv); !slices.Equal(got, []string{"box"}) {
		t.Errorf("got the other machines %v, want box", got)
	}
}

func TestRestoreWithANewCARevokesTheTokensOfInvitations(t *testing.T) {
	t.Parallel()
	c := newSavedCluster(t, Node{"a", "10.0.0.1", 8778})
	first, second, manual, anns := usertoken.New(), usertoken.New(), usertoken.New(), usertoken.New()
	a := archiveOf(t, newTestCluster(t, c.Nodes...).CA(),
		addUser("agent:never-joined", "agent", first),
		tree.SetUserToken{User: "agent:never-joined", Token: "invite-1", Hash: usertoken.Sum(second)},
		tree.SetUserToken{User: "agent:never-joined", Token: "ci", Hash: usertoken.Sum(manual)},
		addUser("ann", "user", anns))
	inv := inviteAndRead(t, c, InviteRequest{Name: "a", Archive: a, NewCA: true})
	for _, test := range []struct{ name, token, want string }{
		{"the first invitation's token", first, ""},
		{"the second invitation's token", second, ""},
		{"the token that was issued by hand", manual, "agent:never-joined"},
		{"ann's token", anns, "ann"},
		{"the new invitation's token", inv.AgentToken, "agent:a"},
	} {
		if got := userOf(inv.Archive, test.token); got != test.want {
			t.Errorf("%s: got the user %q, want %q", test.name, got, test.want)
		}
	}
}

func TestRestoreWithANewCANamesTheAdminTokensThatStayValid(t *testing.T) {
	t.Parallel()
	c := newSavedCluster(t, Node{"a", "10.0.0.1", 8778})
	a := archiveOf(t, newTestCluster(t, c.Nodes...).CA(),
		addUser(c.Admin, "admin", usertoken.New()),
		tree.SetUserToken{User: c.Admin, Token: "laptop", Hash: usertoken.Sum(usertoken.New())},
		addUser("zoe", "admin", usertoken.New()),
		addUser("ann", "user", usertoken.New()))
	inv := inviteAndRead(t, c, InviteRequest{Name: "a", Archive: a, NewCA: true})
	want := []TokenName{{c.Admin, "laptop"}, {"zoe", "default"}}
	if got := a.KeptAdminTokens(inv); !slices.Equal(got, want) {
		t.Errorf("got the tokens %v, want %v", got, want)
	}
}

func TestSecondJoinTokenRestartsTheNode(t *testing.T) {
	t.Parallel()
	c := newSavedCluster(t, freeNode(t, "a"))
	withToken := func(token string) *Invitation {
		inv := mustInvite(t, c, "a")
		inv.Node.Founding, inv.Node.JoinToken = nil, token
		return inv
	}
	for token, want := range map[string]bool{"first": false, "second": true} {
		in := &Installation{Layout: layoutBelow(t.TempDir()), previous: withToken("first"), Invitation: withToken(token)}
		if err := in.fitToCluster(t.Context()); err != nil || in.startFilesChanged != want {
			t.Errorf("the %s token: got %v and a restart: %t, want %t", token, err, in.startFilesChanged, want)
		}
	}
}

func TestClockWarning(t *testing.T) {
	view := archiveOf(t, newTestCluster(t, freeNode(t, "a")).CA()).View
	now, atRevision := time.Now(), time.UnixMicro(int64(view.Tree.Revision()))
	for _, c := range []struct {
		name       string
		taken, now time.Time
		want       bool
	}{
		{"an earlier archive", now.Add(-time.Hour), now, false},
		{"a small skew", now.Add(maxClockSkew), now, false},
		{"a later archive", now.Add(time.Hour), now, true},
		{"a revision that the clock has not passed", atRevision, atRevision, true},
		{"a clock before 1970", time.Unix(-2, 0), time.Unix(-1, 0), true},
	} {
		if got := ClockWarning(view, c.taken, c.now); (got != "") != c.want {
			t.Errorf("%s: got %q, want a warning: %t", c.name, got, c.want)
		}
	}
}

// Both commands warn, because they may run on machines with different clocks.
func TestInviteAndJoinWarnOfClock(t *testing.T) {
	t.Parallel()
	c := newSavedCluster(t, freeNode(t, "a"))
	backup := archiveOf(t, c.CA())
	backup.Time = time.Now().Add(time.Hour)
	var invited, joined strings.Builder
	inv, err := c.Invite(t.Context(), InviteRequest{Name: "a", Archive: backup, Warn: func(text string) { invited.WriteString(text) }})
	if err != nil {
		t.Fatal(err)
	}
	in, err := NewInstallation(inv, t.TempDir(), func(format string, args ...any) { fmt.Fprintf(&joined, format, args...) })
	if err != nil {
		t.Fatal(err)
	}
	in.FilesOnly = true
	if err := errors.Join(in.Check(t.Context()), in.Install(t.Context())); err != nil {
		t.Fatal(err)
	}
	if want := "fences may turn back"; !strings.Contains(invited.String(), want) || !strings.Contains(joined.String(), want) {
		t.Errorf("got %q from invite and %q from join, want %q in both", &invited, &joined, want)
	}
}
