package setup

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/internal/slowtest"
)

func TestNextUnit(t *testing.T) {
	t.Parallel()
	for _, s := range []service{nodeService, agentService} {
		unit, err := s.nextUnit(nil, localProgram)
		if err != nil || !bytes.Contains(unit, []byte("ExecStart="+localProgram+" ")) {
			t.Fatalf("%s: got %s, %v; want a unit that runs %s", s.name, unit, err, localProgram)
		}
		if isEdited(unit) {
			t.Errorf("%s has changed: add %s to unitChecksums", s.name, checksum(withProgram(unit, packageProgram)))
		}
		edited, err := s.nextUnit(append(unit, "Nice=5\n"...), packageProgram)
		if err != nil || !bytes.HasSuffix(edited, []byte("Nice=5\n")) || bytes.Contains(edited, []byte(localProgram)) {
			t.Errorf("%s: got %s, %v; want the edited unit with the package's program", s.name, edited, err)
		}
		_, err = s.nextUnit([]byte("ExecStart=/opt/treenode serve\n"), localProgram)
		wantError(t, err, "runs neither")
	}
}

func TestPostponeRestart(t *testing.T) {
	t.Parallel()
	up := peerState{name: "up", Hello: peer.Hello{Member: true, Applied: 5000}}
	down := peerState{name: "n9", err: errors.New("refused")}
	behind := peerState{name: "n9", Hello: peer.Hello{Member: true, Applied: 10}}
	for _, c := range []struct {
		name        string
		others      []peerState
		dispensable bool
		want        string
	}{
		{"single server", nil, false, ""},
		{"two nodes", []peerState{down}, false, ""},
		{"three, all up", []peerState{up, up}, true, ""},
		{"three, one down", []peerState{up, down}, false, "n9 is down"},
		{"three, one behind", []peerState{up, behind}, true, "n9 is catching up"},
		{"three voters and a replaced member", []peerState{up, up, down}, true, ""},
		{"five, one down", []peerState{up, up, up, down}, true, "n9 is down"},
	} {
		got := ""
		if err := (peerSurvey{self: up, others: c.others, dispensable: c.dispensable}).postponeRestart(); err != nil {
			got = err.reason
		}
		if got != c.want {
			t.Errorf("%s: postponed because %q, want %q", c.name, got, c.want)
		}
	}
}

func TestLeaveUndoesJoin(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	l := layoutBelow(t.TempDir())
	dir := filepath.Dir(l.Data)
	const own = "log_level: debug\n" + packageDefault + "\n"
	dataFile := filepath.Join(l.Data, "log")
	err := errors.Join(os.Mkdir(l.NodeConfig, 0o700), os.WriteFile(l.nodeOptions(), []byte(own), 0o600), os.Mkdir(l.Data, 0o700), os.WriteFile(dataFile, nil, 0o600))
	if err = errors.Join(err, join(t, mustInvite(t, newTestCluster(t, freeNode(t, "n1")), "n1"), dir)); err != nil {
		t.Fatal(err)
	}
	run := devicelock.Dir(l.Run)
	if err := run.Publish("00000000-0000-4000-8000-000000000001", nil, true); err != nil {
		t.Fatal(err)
	}
	job, err := run.Locks([]devicelock.Device{devicelock.JobMark})
	if err == nil {
		_, err = job.TryLock()
	}
	if err != nil {
		t.Fatal(err)
	}
	r := LeaveRequest{Dir: dir, Report: t.Logf}
	if _, err := Leave(t.Context(), r); !errors.As(err, new(*RefusalError)) || !exists(l.invitation()) {
		t.Fatalf("with a job: got %v, want a refusal that changes nothing", err)
	}
	job.Unlock()
	job.Close()

	if _, err := Leave(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	for path, state := range snapshot(t, dir) {
		switch path {
		case dir, l.NodeConfig, l.Data, dataFile, l.keptCA():
		case l.nodeOptions():
			if !strings.HasSuffix(state, " "+own) {
				t.Errorf("got the options %q, want %q", state, own)
			}
		default:
			t.Errorf("%s is left", path)
		}
	}
	if _, err := Leave(t.Context(), r); !errors.Is(err, ErrNotJoined) || !exists(dataFile) || !exists(l.nodeOptions()) {
		t.Errorf("repeated: got %v, want ErrNotJoined, the data and the options", err)
	}
	r.DeleteData = true
	if _, err := Leave(t.Context(), r); err != nil || exists(l.Data) {
		t.Errorf("with DeleteData: got %v, want no error and no data", err)
	}
}

// joinAsAgent installs an invitation for the node n1 as if it were for an agent.
func joinAsAgent(t *testing.T, inv Invitation, dir string) {
	t.Helper()
	inv.Node, inv.Nodes = nil, []Node{{Name: "n2", Host: inv.Nodes[0].Host, Port: inv.Nodes[0].Port}}
	in, err := NewInstallation(&inv, dir, t.Logf)
	if err == nil {
		err = errors.Join(os.MkdirAll(in.AgentConfig, 0o700), in.recordInvitation(new(undoLog)))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestLeaveDeletesOnlyWhatJoinMade(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	l := layoutBelow(dir)
	own := []string{filepath.Join(l.Data, "images"), filepath.Join(l.Audit, "report"), filepath.Join(l.Run, "train.sh"), l.nodeFile("peer.key")}
	for _, path := range own {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	joinAsAgent(t, *mustInvite(t, newTestCluster(t, freeNode(t, "n1")), "n1"), dir)
	if _, err := Leave(t.Context(), LeaveRequest{Dir: dir, DeleteData: true, Report: t.Logf}); err != nil {
		t.Fatal(err)
	}
	for _, path := range own {
		if !exists(path) {
			t.Errorf("%s is deleted, want it kept", path)
		}
	}
}

// Earlier versions invited a node as an agent if the CA directory was an old copy.
func TestLeaveProtectsTheMajorityAfterAnAgentsInvitation(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	dir, other := t.TempDir(), freeNode(t, "n2")
	l, inv := layoutBelow(dir), mustInvite(t, newTestCluster(t, freeNode(t, "n1")), "n1")
	peers := datadir.Peers{RaftID: "n1", Members: []datadir.Peer{{RaftID: "n1", Peer: inv.Self().Peer()}, {RaftID: "n2", Peer: other.Peer()}}}
	if err := errors.Join(join(t, inv, dir), os.MkdirAll(l.Data, 0o700), peers.Save(l.Data)); err != nil {
		t.Fatal(err)
	}
	joinAsAgent(t, *inv, dir)
	r := LeaveRequest{Dir: dir, Report: t.Logf}
	if _, err := Leave(t.Context(), r); !errors.As(err, new(*RefusalError)) {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestNoWayBackOnceTheNodeHasRunTheNewProgram(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	if err := os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\n"), 0o700); err != nil { //nolint:gosec // a program
		t.Fatal(err)
	}
	for _, restarted := range []service{agentService, nodeService} {
		undone := false
		changes := undoLog{func() error { undone = true; return nil }}
		d := &deployment{Installation: &Installation{Layout: layoutBelow(t.TempDir()), Report: t.Logf}, changes: &changes}
		if err := d.restartForUpgrade(t.Context(), restarted); err != nil {
			t.Fatal(err)
		}
		cause := errors.New("a later step failed")
		err := d.abort(cause)
		if err = changes.undoOnError(err); !errors.Is(err, cause) || undone != (restarted == agentService) {
			t.Errorf("after a restart of %s: got %v and undone = %v, want the cause, and the changes undone only for the agent", restarted.name, err, undone)
		}
	}
}

func TestPeerFilesFromVariables(t *testing.T) {
	t.Parallel()
	l := Layout{NodeConfig: t.TempDir()}
	const variables = "TREENODE_PEER_CERT=\"/b.crt\"\n#TREENODE_PEER_CA=/old\nTREENODE_PEER_KEY=/b.key\n"
	err := errors.Join(os.WriteFile(l.nodeOptions(), []byte("peer_ca: /ca.crt\npeer_cert: /a.crt\n"), 0o600),
		os.WriteFile(filepath.Join(l.NodeConfig, "environment"), []byte(variables), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := l.peerFiles(); err != nil || got.CA != "/ca.crt" || got.Cert != "/b.crt" || got.Key != "/b.key" {
		t.Errorf("got %+v, %v; want /ca.crt, /b.crt and /b.key", got, err)
	}
}
