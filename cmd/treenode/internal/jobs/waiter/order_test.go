package waiter

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order/ordertest"
	"github.com/treenode/treenode/transport/wire"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func expectFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got the files %q, %v; want %q", got, err, want)
	}
}

// sampleOrder is the order in testdata/format-1.
func sampleOrder() *Order {
	at := time.Date(2026, 5, 4, 9, 12, 3, 0, time.UTC)
	return &Order{
		Format: 1,
		Description: order.Description{
			Job: order.Job{
				ID: "53999fda", Owner: order.Owner{Project: "vision", User: "ann"}, Lease: time.Minute, For: time.Hour, Grace: time.Second, Naming: 1,
				Command: "python train.py", Args: [][]byte{[]byte("python"), []byte("train.py"), {0xff}}, Env: [][]byte{[]byte("KEY=secret")},
				Dir: []byte("/home/ann"), Log: []byte("/home/ann/log"), Umask: 0o027, Limits: []order.Limit{{Resource: 7, Soft: 1024}},
				Needs: order.Needs{
					Dir: []byte("/home/ann"), SearchPath: []byte("/usr/bin"), Programs: []order.Program{{Name: []byte("python"), Path: []byte("/usr/bin/python")}},
				},
			},
			Request: wire.FindClaim{Question: wire.Question{GPUs: &wire.GPUs{Count: 2}}, Name: "sweep", Project: "vision", User: "ann", Ticket: "ticket"},
			Details: &wire.ConsumerDetails{Login: "ann", Host: "gpu-1", Command: "python train.py"},
			Wait:    2 * time.Hour,
		},
		Recorded: true, FixedToken: true,
		Connection: Connection{
			Flags: []string{"--timeout=5s"}, Env: []string{"TREENODE_TOKEN=secret"}, RunDir: "/run/treenode",
			Cluster: &devicelock.Cluster{Endpoints: []string{"https://gpu-1"}, CAs: []string{"ca"}}, User: "ann",
		},
		Self:      dispatch.Identity{Host: "uuid-1", User: "ann", Cluster: "cluster"},
		Area:      "/home/ann",
		Scripts:   []Script{{Path: []byte("/home/ann/train.py"), Version: "version"}},
		Machines:  []dispatch.Machine{{Name: "gpu-1", UUID: "uuid-1", Unfit: true}, {Name: "gpu-2", UUID: "uuid-2", Simulated: true}},
		Submitted: at, Queued: at.Add(time.Minute),
		Offer:     &client.Offer{Cluster: "cluster", Holder: 7, Chosen: wire.Chosen{Consumer: "consumer", Fence: 9}},
		Hindrance: "the job can start on no machine",
	}
}

// The file stands for the orders that wait during an upgrade, so never edit it.
func TestOrderOfFormat1Loads(t *testing.T) {
	got, err := Dir("testdata/format-1").load("53999fda")
	if want := sampleOrder(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestRetireRemovesSecrets(t *testing.T) {
	d, o := newStore(t), sampleOrder()
	if err := d.save(o); err != nil {
		t.Fatal(err)
	}
	if got, err := d.load(o.Job.ID); err != nil || !reflect.DeepEqual(got, o) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, o)
	}
	d.retire(*o)
	expectFiles(t, d.path(), endedDir, filesDir)
	got := Orders{[]Dir{d.Dir}}.Find(&wire.Job{ID: o.Job.ID, Log: string(o.Job.Log)})
	if got == nil || got.Job.Env != nil || got.Connection.Env != nil || got.Request.Ticket != "" || !reflect.DeepEqual(got.Job.Args, o.Job.Args) {
		t.Errorf("got %+v, want the order with its arguments, and without environment, token and ticket", got)
	}
}

func TestUnknownOrdersAreLeftAlone(t *testing.T) {
	s := newTestServer(t)
	valid, err := json.Marshal(sampleOrder())
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{
		"00000001": nil,
		"00000002": valid[:len(valid)/2],
		"00000003": valid, // with another job's ID
		"53999fda": bytes.Replace(valid, []byte(`"Format":1`), []byte(`"Format":99`), 1),
	}
	for id, text := range files {
		writeFile(t, s.dir.path(id+orderSuffix), string(text))
	}
	writeFile(t, s.dir.path("00000004.json.new"), "a write that was interrupted")
	if err := s.recover(t.Context()); err != nil || !s.isIdle() {
		t.Errorf("got the error %v and the jobs %v, want neither", err, s.jobs)
	}
	expectFiles(t, s.dir.path(), "00000001.json", "00000002.json", "00000003.json", "53999fda.json")
	for id, want := range files {
		if got, _ := os.ReadFile(s.dir.path(id + orderSuffix)); !bytes.Equal(got, want) {
			t.Errorf("%s: got %q, want it unchanged", id, got)
		}
		if _, err := s.dir.load(id); !errors.Is(err, errUnknownOrder) {
			t.Errorf("%s: got %v, want %v", id, err, errUnknownOrder)
		}
	}
}

func TestSweepIsStoredWholeOrNotAtAll(t *testing.T) {
	s := newTestServer(t)
	orders := []*Order{newOrder(s, 1, 1), newOrder(s, 2, 1), newOrder(s, 3, 1)}
	writeFile(t, s.dir.path("00000003.json/obstacle"), "")
	if err := s.dir.saveAll(orders, nil); err == nil {
		t.Fatal("got no error for an order that cannot be written")
	}
	if err := os.RemoveAll(s.dir.path("00000003.json")); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.dir.save(orders[1]), s.recover(t.Context())); err != nil || !s.isIdle() { // as after a crash
		t.Errorf("got the error %v and the jobs %v, want neither", err, s.jobs)
	}
	expectFiles(t, s.dir.path())

	if err := s.dir.saveAll(orders, map[string][]byte{"script": []byte("true")}); err != nil {
		t.Fatal(err)
	}
	expectFiles(t, s.dir.path(), "00000001.json", "00000002.json", "00000003.json", filesDir)
}

// The users of these sweeps were told of no job, and will submit them again.
func TestEveryPartialSweepIsRemoved(t *testing.T) {
	s := newTestServer(t)
	for _, ids := range [][]int{{1, 2, 3}, {4, 5, 6}} {
		sweep := []*Order{newOrder(s, ids[0], 1), newOrder(s, ids[1], 1), newOrder(s, ids[2], 1)}
		_, err := s.dir.markPartial(sweep)
		if err := errors.Join(err, s.dir.save(sweep[0]), s.dir.save(sweep[2])); err != nil {
			t.Fatal(err)
		}
	}
	writeFile(t, s.dir.path("00000002.json.new"), "a write that was interrupted")
	if err := s.dir.removeLeftovers(); err != nil {
		t.Error(err)
	}
	expectFiles(t, s.dir.path())
}

func TestPrune(t *testing.T) {
	d := newStore(t)
	put := func(name string, age time.Duration) {
		writeFile(t, d.path(name), "")
		if err := os.Chtimes(d.path(name), time.Now(), time.Now().Add(-age)); err != nil {
			t.Fatal(err)
		}
	}
	const day = 24 * time.Hour
	put("waiting.json", 31*day)
	put("ended/old.json", 31*day)
	put("ended/recent.json", 29*day)
	put("files/old", 31*day)
	put("files/used", 31*day)
	inUse := func() map[string]bool { return map[string]bool{"used": true} }
	d.prune(inUse)
	expectFiles(t, d.path(), endedDir, filesDir, "waiting.json")
	expectFiles(t, d.path(filesDir), "used")
	expectFiles(t, d.path(endedDir), "pruned", "recent.json")

	put("ended/old.json", 31*day)
	d.prune(inUse) // this does nothing, because prune has just run
	expectFiles(t, d.path(endedDir), "old.json", "pruned", "recent.json")

	put("ended/pruned", 2*day)
	d.prune(inUse)
	expectFiles(t, d.path(endedDir), "pruned", "recent.json")
}

func TestDirIsPrivate(t *testing.T) {
	for _, c := range []struct {
		parent, dir os.FileMode
		want        bool
	}{{0o700, 0o700, true}, {0o755, 0o755, true}, {0o770, 0o700, false}, {0o700, 0o707, false}} {
		parent := t.TempDir()
		d := Dir(parent + "/host")
		if err := errors.Join(os.Mkdir(d.path(), 0o700), os.Chmod(d.path(), c.dir), os.Chmod(parent, c.parent)); err != nil {
			t.Fatal(err)
		}
		if got := d.isPrivate(); got != c.want {
			t.Errorf("the mode %v below %v: got %v, want %v", c.dir, c.parent, got, c.want)
		}
	}
}

// Whoever can change an order can run commands as the waiter's user.
func TestWaiterDoesNotUseADirectoryThatOthersCanChange(t *testing.T) {
	t.Cleanup(func() { flock = syscall.Flock })
	flock = func(int, int) error { return syscall.ENOLCK } // if a check fails, still no waiter starts
	t.Setenv("HOME", t.TempDir())
	d, err := openDir()
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(d.path()); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("got the new directory %v and the error %v, want the mode 0700", info, err)
	}
	link := Dir(filepath.Dir(d.path()) + "/link")
	if err := os.Symlink(d.path(), link.path()); err != nil || link.isPrivate() {
		t.Errorf("got the error %v, or a symbolic link that counts as private; want neither", err)
	}
	writeFile(t, d.path(idOf(1)+orderSuffix), "")
	if err := os.Chmod(d.path(), 0o720); err != nil {
		t.Fatal(err)
	}
	if err := Revive(t.Context()); err == nil || !strings.Contains(err.Error(), "chmod") {
		t.Errorf("got %v from Revive, want an error about the directory's mode", err)
	}
	if err := Main(t.Context(), d, System{}); err != nil {
		t.Errorf("got %v from the waiter, want it to exit without an error", err)
	}
	expectFiles(t, d.path(), idOf(1)+orderSuffix)

	for owner, want := range map[int]bool{os.Getuid(): true, os.Getuid() + 1: false} {
		if got := isOwn(fs.Stat(fstest.MapFS{"d": {Mode: fs.ModeDir, Sys: &syscall.Stat_t{Uid: uint32(owner)}}}, "d")); got != want {
			t.Errorf("a directory of user %d: got that it is ours: %v, want %v", owner, got, want)
		}
	}
}

func TestOrdersArePrivateFiles(t *testing.T) {
	d := newStore(t)
	for name, write := range map[string]func(string, []byte) error{"Write": OSDisk{}.Write, "Replace": OSDisk{}.Replace} {
		err := write(d.path(name), nil)
		if info, statErr := os.Stat(d.path(name)); statErr != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: got the file %v and the error %v, want one without rights for others", name, info, errors.Join(err, statErr))
		}
	}
}

func TestOnlyAPrivateLogShowsTheArguments(t *testing.T) {
	o := sampleOrder()
	o.CommandLine, o.Job.Log = []byte("train --key hidden"), []byte(filepath.Join(t.TempDir(), "log"))
	if got := o.firstLine(); strings.Contains(got, "hidden") {
		t.Errorf("for a log that does not exist yet: got %q, want no argument", got)
	}
	writeFile(t, string(o.Job.Log), "")
	for mode, want := range map[os.FileMode]bool{0o600: true, 0o640: false, 0o604: false} {
		if err := os.Chmod(string(o.Job.Log), mode); err != nil {
			t.Fatal(err)
		}
		if got := o.firstLine(); strings.Contains(got, "hidden") != want {
			t.Errorf("with the mode %v: got %q, want the arguments: %v", mode, got, want)
		}
	}
}

// A job that got the client of another connection would act with another user's token, or in another cluster.
func TestEachFieldOfAConnectionSeparatesAccounts(t *testing.T) {
	full := Order{Connection: ordertest.Filled[Connection]()}
	for field := range reflect.TypeFor[Connection]().Fields() {
		other := full
		reflect.ValueOf(&other.Connection).Elem().FieldByIndex(field.Index).SetZero()
		if entryOf(&other).account == entryOf(&full).account {
			t.Errorf("a connection with another %s has the same account, want its own", field.Name)
		}
	}
}
