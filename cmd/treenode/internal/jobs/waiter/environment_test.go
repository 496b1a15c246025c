package waiter

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
)

var largeSetting = "LARGE=" + strings.Repeat("x", 2*maxChangedBytes)

// storeWith stores job n as a submission with the given environment does.
func storeWith(t *testing.T, s *server, n int, env ...string) *Order {
	t.Helper()
	o := newOrder(s, n, 1)
	o.Values = []order.Value{{Name: "N", Text: []byte("1")}}
	o.Job.Env = [][]byte{[]byte("TREENODE_EACH_N=1"), []byte("PWD=/work")}
	submission := Submission{Orders: []*Order{o}, Env: dispatch.Convert[[]byte](env)}
	s.environment.Store(submission.shareEnvironment(s.environment.Load()))
	if err := s.dir.saveAll(submission.Orders, submission.Files); err != nil {
		t.Fatal(err)
	}
	return o
}

// contentOf returns the content of all files in a directory.
func contentOf(t *testing.T, d Dir) (all []byte) {
	t.Helper()
	err := filepath.WalkDir(d.path(), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path) //nolint:gosec // the test's own files
		all = append(all, content...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestLoopSharesOneEnvironment(t *testing.T) {
	s := newTestServer(t)
	envs := [][]string{
		{largeSetting, "LR=1", "api_key=hidden"},
		{largeSetting, "LR=1", "api_key=hidden"},
		{largeSetting, "LR=2", "BYTES=\xff\n", "EMPTY="},
	}
	for n, env := range envs {
		o := storeWith(t, s, n, env...)
		for range 2 { // a waiter stores an order again after each change
			var err error
			o, err = s.dir.load(o.Job.ID)
			if err == nil {
				err = errors.Join(s.dir.loadEnvironment(o), s.dir.save(o))
			}
			if err != nil {
				t.Fatal(err)
			}
			got := slices.Sorted(slices.Values(dispatch.Convert[string](o.Job.Env)))
			want := slices.Sorted(slices.Values(append(env, "TREENODE_EACH_N=1", "PWD=/work")))
			if !slices.Equal(got, want) || o.Format == orderFormat {
				t.Errorf("job %d: got %.20q in format %d, want %.20q in a format that earlier releases leave alone", n, got, o.Format, want)
			}
		}
	}
	if files, err := os.ReadDir(s.dir.path(filesDir)); err != nil || len(files) != 1 {
		t.Errorf("got the files %v, %v; want one", files, err)
	}
	if info, err := os.Stat(s.dir.path("00000001.json")); err != nil || info.Size() > int64(len(largeSetting)) {
		t.Errorf("got the order %v, %v; want one that is smaller than its environment", info, err)
	}
	o := storeWith(t, s, len(envs), "LR=3")
	if got := new(VariableReader).Read(s.dir.find(o.Job.ID)); !maps.Equal(got.Values, map[string]string{"LR": "3"}) {
		t.Errorf("got %.20q, want none of the variables of earlier jobs", got)
	}
}

func TestEndedOrderKeepsValuesThatAreNotSecret(t *testing.T) {
	env := []string{"LR=0.1", "HF_TOKEN=hidden", "api_key=hidden", "My_Secret=hidden", "PGPASSWORD=hidden", "OS_USERNAME=hidden", "TREENODE_FOR=hidden",
		"DATABASE_URL=postgres://ann:hidden@db/runs", "DB_PASS=hidden"}
	for _, isReleased := range []bool{false, true} {
		t.Run(fmt.Sprint("of an earlier release: ", isReleased), func(t *testing.T) {
			s := newTestServer(t)
			o := newOrder(s, 1, 1)
			o.Job.Env = dispatch.Convert[[]byte](append(env, "PWD=/work"))
			if !isReleased {
				o = storeWith(t, s, 1, env...)
			}
			s.dir.retire(*o)
			ended := s.dir.find(o.Job.ID)
			if got, want := new(VariableReader).Read(ended), (&Variables{ValuesOf(env[:1]), checksumsOf(env[1:])}); !reflect.DeepEqual(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			if all := contentOf(t, s.dir.Dir); bytes.Contains(all, []byte("hidden")) || ended.Job.Env != nil || len(ended.Environment.Changed) > 0 {
				t.Errorf("got the files %q, want no secret", all)
			}
		})
	}
}

func TestOrderWithoutItsSharedEnvironmentIsNotLoaded(t *testing.T) {
	for _, format := range []int{sharingFormat, featureFormat} {
		d, o := newStore(t), sampleOrder()
		o.Format = format
		if err := d.save(o); err != nil {
			t.Fatal(err)
		}
		if _, err := d.load(o.Job.ID); !errors.Is(err, errUnknownOrder) {
			t.Errorf("format %d: got %v, want %v", format, err, errUnknownOrder)
		}
	}
}

func TestLostEnvironmentIsNoticedAndReplaced(t *testing.T) {
	s := newTestServer(t)
	o := storeWith(t, s, 1, "LR=1", "SEED=1")
	path := s.dir.path(filesDir, o.Environment.File)
	if !slices.Contains(entryOf(o).files, o.Environment.File) {
		t.Errorf("got the files in use %q, want %s among them", entryOf(o).files, o.Environment.File)
	}
	for n, damage := range []func() error{func() error { return os.Remove(path) }, func() error { return os.Truncate(path, 5) }} {
		if err := damage(); err != nil {
			t.Fatal(err)
		}
		if err := s.dir.loadEnvironment(o); !errors.Is(err, errEnvironmentLost) {
			t.Errorf("damage %d: got %v, want %v", n, err, errEnvironmentLost)
		}
		if err := s.dir.loadEnvironment(storeWith(t, s, 2+n, "LR=1", "SEED=1")); err != nil {
			t.Errorf("damage %d: got %v for the next job, want its file to be written again", n, err)
		}
	}
}

func TestVariablesOfOneOrderDoNotReachAnother(t *testing.T) {
	s := newTestServer(t)
	var reader VariableReader
	for n, env := range [][]string{{"LR=1"}, {"LR=2", "A=1", "B=1", "HF_TOKEN=x"}, {"LR=1"}, {"OTHER=1"}} {
		o := s.dir.find(storeWith(t, s, n, env...).Job.ID)
		kept, secrets := splitSecrets(dispatch.Convert[[]byte](env))
		if got, want := reader.Read(o), (Variables{ValuesOf(kept), checksumsOf(secrets)}); !maps.Equal(got.Values, want.Values) || !maps.Equal(got.Secrets, want.Secrets) {
			t.Errorf("job %d: got %q, want %q", n, got, want)
		}
	}
}

// The jobs of one retry may each have their own secrets.
func TestOwnSecretOfAnOrderIsKnownByItsChecksum(t *testing.T) {
	s := newTestServer(t)
	o := newOrder(s, 1, 1)
	o.Job.Env = [][]byte{[]byte("SORT_KEY=loss")}
	submission := Submission{Orders: []*Order{o}, Env: [][]byte{[]byte("HF_TOKEN=hidden")}}
	submission.shareEnvironment(nil)
	if want := checksumsOf([]string{"SORT_KEY=loss", "HF_TOKEN=hidden"}); !maps.Equal(o.Environment.Secrets, want) {
		t.Errorf("got the checksums %q, want %q", o.Environment.Secrets, want)
	}
}

// A release that judged variables only by their names has written these files, so never edit them.
func TestOrderOfFormat2StartsWithItsEnvironment(t *testing.T) {
	d := Dir("testdata/format-2")
	o, err := d.load("f6070b5d")
	if err == nil {
		err = d.loadEnvironment(o)
	}
	if err != nil {
		t.Fatal(err)
	}
	env := dispatch.Convert[string](o.Job.Env)
	for _, want := range []string{"LR=0.003", "MAX_TOKENS=128", "DB_PASS=first", "HF_TOKEN=first", "PGPASSWORD=first"} {
		if !slices.Contains(env, want) {
			t.Errorf("got the environment %q, want %s in it", env, want)
		}
	}
}
