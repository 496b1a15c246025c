package browser

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
)

// threeNodes starts a cluster whose nodes nobody restarts.
func threeNodes(t *testing.T) []node {
	t.Helper()
	peers := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	var nodes []node
	for i, peer := range peers {
		address := freeAddress(t)
		_, pid := start(t, program(t), "serve", "--node-id", fmt.Sprint("n", i+1), "--data-dir", t.TempDir(), "--audit-dir", t.TempDir(),
			"--listen", address, "--peer-listen", peer, "--bootstrap-expect", "3", "--join", strings.Join(peers, ","), "--log-level", "error")
		nodes = append(nodes, node{url: "http://" + address, pid: pid})
	}
	for _, n := range nodes {
		waitFor(t, n.url+"/readyz")
	}
	return nodes
}

func signalAll(t *testing.T, nodes []node, signal syscall.Signal) {
	t.Helper()
	for _, n := range nodes {
		if err := syscall.Kill(n.pid, signal); err != nil {
			t.Error(err)
		}
	}
}

// While only its own node is alive, each view keeps its content and marks it as old. It never blames that node, and it
// recovers although nothing has changed.
func TestViewsWithoutLeader(t *testing.T) {
	t.Parallel() // it mostly waits
	nodes := threeNodes(t)
	sh := shellOf(program(t), nodes)
	sh.run(t, "provider", "create", "host")
	sh.run(t, "inventory", "put", "host", "PGPU=2")
	sh.run(t, "claim", "new", "--name", "web", "--project", "shop", "host:PGPU=1")
	contents := map[string]string{
		"trees": "held by web", "capacity": "50% of 2", "status": "1 of 2 free", "jobs": "Jobs", "usage": "by week",
		"find": "Where does it fit?", "projects": "shop", "changes": "new provider", "cluster": "n3", "users": "no users",
	}
	browser := open(t)
	browser.do(chromedp.Navigate("about:blank"))
	windows := map[string]tab{}
	for view, content := range contents {
		// A context has its own window and connections.
		ctx, cancel := chromedp.NewContext(browser.ctx, chromedp.WithNewBrowserContext())
		t.Cleanup(cancel)
		b := tab{t, ctx, browser.deadline}
		b.do(chromedp.Navigate(nodes[0].url + "/ui/#/" + view))
		b.sees(content)
		b.run(`window.blamed = ''; addEventListener('node', ({ detail }) => { if (['lost', 'down'].includes(detail.how)) blamed = JSON.stringify(detail); })`)
		windows[view] = b
	}

	const state = `location.hash + ' ' + (document.getElementById('node').dataset.how || 'current') + blamed`
	t.Cleanup(func() { signalAll(t, nodes[1:], syscall.SIGCONT) })
	signalAll(t, nodes[1:], syscall.SIGSTOP)
	for view, b := range windows {
		b.becomes(state, "#/"+view+" old")
		b.sees("may be out of date", contents[view])
	}
	windows["trees"].choose("host")
	windows["trees"].screenshot("trees-outage")
	windows["trees"].run(`history.back()`)

	signalAll(t, nodes[1:], syscall.SIGCONT)
	for view, b := range windows {
		b.becomes(state, "#/"+view+" current")
	}
	sh.run(t, "provider", "create", "after-the-outage")
	windows["trees"].sees("after-the-outage")
}

// A node that no longer has the changes to resume from rejects the watch. The view starts another.
func TestChangesAfterRejectedWatch(t *testing.T) {
	l := newLab(t)
	l.populate(object{"name": "first"})
	b := l.visit(l.admin, "#/changes?target=first")
	b.sees("new provider first")
	b.run(`beforeRequest = (url) => url.searchParams.has('after') && url.searchParams.set('after', 'another-cluster:1');
		addEventListener('node', () => { window.watching ||= requests.some((r) => r.path === '/v1/watch'); });
		location.hash = '#/changes'`)
	b.becomes(`String(window.watching)`, "true")
	l.populate(object{"name": "second"})
	b.sees("new provider second", "new provider first")
}
