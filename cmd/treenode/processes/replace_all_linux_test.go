package processes

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
)

// clientOf returns a client that knows only the endpoints of a user's login, and shares nothing with others.
func (l *initLab) clientOf(user string) *client.Client {
	l.t.Helper()
	stored, err := login.LoadFrom(filepath.Join(l.dir, user, "treenode", "login.json"))
	if err != nil {
		l.t.Fatal(err)
	}
	c, err := stored.NewClient(client.WithTimeout(waitTimeout))
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(c.Close)
	return c
}

func (l *initLab) untilSuccess(user, line string) {
	l.t.Helper()
	l.until("this succeeds: "+line, func() bool {
		_, err := l.try(user, line)
		return err == nil
	})
}

func TestClientsSurviveTheReplacementOfAllNodes(t *testing.T) {
	l := newInitLab(t)
	l.follow("ops", l.must("ops", fmt.Sprintf("treenode init --admin ops --node a=%s --node b=%s --node c=%s", l.address(1), l.address(2), l.address(3)), ""), "invite")
	l.wantVoters("a", "b", "c")
	l.invite("ops", "treenode invite box", "box", "box has joined")
	l.must("ops", `cp invitation box.invitation
		echo 'providers: [{name: lock, inventories: {CUSTOM_LOCK: 1}}]' | treenode apply -f -
		treenode user add ann >ann.login; treenode user add svc --roles service >svc.login`, "")
	l.must("ann", "treenode login <ann.login", "")
	l.must("ops", "treenode user add aud --roles admin >aud.login", "")
	l.must("aud", "treenode login <aud.login", "")
	l.must("svc", "treenode login <svc.login", "")

	var background sync.WaitGroup
	defer background.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	holder := l.clientOf("svc")
	lock := client.Question{Below: "lock", Groups: []client.Group{{Resources: map[string]int64{"CUSTOM_LOCK": 1}}}}
	held, err := holder.Hold(ctx, client.FindClaim{Question: lock}, client.HoldOptions{Lease: 30 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	mirror := client.NewMirrorOf(l.clientOf("svc"), client.MirrorOptions{Providers: true})
	background.Go(func() { _ = mirror.Run(ctx) })
	writer := l.clientOf("svc")
	var written atomic.Int64
	background.Go(func() {
		for range time.Tick(100 * time.Millisecond) {
			if _, err := writer.CreateProvider(ctx, client.CreateProvider{Name: fmt.Sprint("written-", written.Load())}); err != nil {
				if ctx.Err() == nil {
					t.Errorf("the writer: got %v, want success", err)
				}
				return
			}
			written.Add(1)
		}
	})
	job := l.shell(ctx, "ann", "exec treenode run --anywhere --find CUSTOM_LOCK=1 --run-dir box/join/run -- touch ran >job.log 2>&1")
	background.Go(func() { _ = job.Run() })
	l.untilSuccess("ann", "grep -qi waiting job.log")

	names := []string{"a", "b", "c", "d", "e", "f"}
	for i, old := range names[:3] {
		next, address := names[i+3], l.address(i+4)
		l.stop(old)
		l.wantVoters(names[i+1 : i+3]...)
		out := l.invite("ops", fmt.Sprintf("treenode invite %s --node %s --replace %s", next, address, old), next, "has joined as a node")
		if strings.Contains(out, "--set-endpoints") || strings.Contains(out, "invite box") || len(l.advised(out, "| ssh")) != 2 {
			t.Errorf("got\n%s\nwant advice only for the two other nodes", out)
		}
		l.wantVoters(names[i+1 : i+4]...)
		if i == 1 { // a fast machine could replace three nodes between two requests of an idle client
			l.untilSuccess("root", "grep -q "+address+" box/join/agent-state/* && grep -q "+address+" ann/treenode/members-*")
			l.untilSuccess("aud", "treenode cluster status && grep -q "+address+" aud/treenode/members-*")
			l.until("the holder knows "+next, func() bool { return slices.Contains(holder.Endpoints(), "https://"+address) })
		}
	}

	unwritten := fmt.Sprint("written-", written.Load()+1)
	l.until("the mirror has a new write", func() bool {
		_, found := mirror.Provider(unwritten)
		return found
	})
	l.must("ann", "test ! -e ran", "")
	if err := held.Err(); err != nil {
		t.Fatalf("the hold: got %v, want it kept", err)
	}
	if err := held.Release(ctx); err != nil {
		t.Fatal(err)
	}
	l.untilSuccess("ann", "test -e ran")
	l.untilSuccess("root", "grep -q "+l.address(6)+" box/join/agent-state/*")

	// The restarted agent must publish its host again, although all its configured endpoints are gone.
	l.stop("box")
	l.untilSuccess("ops", "treenode provider remove box --subtree")
	if out := l.join("box", "box.invitation"); !strings.Contains(out, "box has joined") {
		t.Fatalf("the restarted agent: got\n%s\nwant it to join", out)
	}
	l.must("ann", "treenode login --status; treenode health; treenode provider show box", "box")
	l.must("ann", fmt.Sprintf("! treenode status --timeout 1s --endpoint %s,%s,%s", l.address(1), l.address(2), l.address(3)), "none of 3 nodes")

	// doctor reads the saved members, which a command writes in the background.
	l.untilSuccess("aud", "treenode cluster status && grep -q "+l.address(6)+" aud/treenode/members-* && ! grep -q "+l.address(3)+" aud/treenode/members-*")
	if out, _ := l.try("aud", "treenode doctor"); !strings.Contains(out, "answers, term") || strings.Contains(out, "--set-endpoints") {
		t.Errorf("doctor with an old login: got\n%s\nwant it to reach the cluster, and no advice for the login", out)
	}

	// A new login line has none of the old endpoints, and still replaces the old login.
	l.must("ops", fmt.Sprintf("treenode user add ann --new-token --endpoint %s >ann.login", l.address(4)), "")
	l.untilSuccess("ann", "treenode login <ann.login")
	l.must("ann", "! ls ann/treenode/members-* && treenode run --find MEMORY_MB=1 --run-dir box/join/run -- echo ran", "ran")
	l.must("ann", "treenode status; ls ann/treenode/members-*; treenode login --set-endpoints "+l.address(4)+"; ! ls ann/treenode/members-*", "")
}
