package processes

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// releasedOrders was written by 0.2.0-dev.16, commit cfa5d8b, and must never be edited. It has the orders of two jobs as they
// waited, and as they had ended. Their user had the home /tmp/released, and has run:
//
//	echo 'echo "submitted-$LR-$HF_TOKEN" >>ran; test -e go' >job.sh; echo 'echo plotted >>ran' >plot.sh
//	LR=0.1 HF_TOKEN=first treenode submit --gpus 1 --name train -- sh job.sh
//	treenode submit --cpus 1 --name plot --after train -- sh plot.sh
const releasedOrders = "testdata/released/cfa5d8b-orders"

// installReleasedOrders gives the lab's user some files of releasedOrders, with the lab's paths and endpoint.
func (l *submitLab) installReleasedOrders(t *testing.T, pattern string) {
	t.Helper()
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	padded := l.dir + strings.Repeat("/", 3-(len(l.dir)+1)%3) + "w" // so that its base64 is a prefix of the base64 of longer paths
	toLab := strings.NewReplacer(encode("/tmp/released/w"), encode(padded), `"HOME=/tmp/released`, `"`+asTreenode+`=1","HOME=`+l.dir,
		"/tmp/released", l.dir, "127.0.0.1:8778", l.endpoint)
	host, _ := os.Hostname()
	paths, _ := filepath.Glob(filepath.Join(releasedOrders, pattern))
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if filepath.Ext(path) == ".json" {
			text = []byte(toLab.Replace(string(text)))
		}
		to := filepath.Join(l.dir, ".local/state/treenode", host, strings.TrimPrefix(path, releasedOrders))
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o700), os.WriteFile(to, text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestReleasedOrdersStartAndAreRetried(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.installReleasedOrders(t, "files/*")
	l.installReleasedOrders(t, "*.json")
	await(t, "one job has failed, and its successor is canceled", func() bool {
		jobs := l.must(t, ".", "treenode jobs")
		return strings.Contains(jobs, "failed") && strings.Contains(jobs, "canceled")
	})
	l.awaitNoWaiter(t)
	l.installReleasedOrders(t, "ended/*")
	l.must(t, "work", "touch go; HF_TOKEN=first treenode retry e2a46071 2ed6bc39 --env "+asTreenode+"; treenode wait train plot")
	l.expectRan(t, "submitted-0.1-first", "submitted-0.1-first", "plotted")
}
