package browser

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
)

const (
	tabs   = `[...document.querySelectorAll('header nav a:not([hidden])')].map((a) => a.textContent).join()`
	health = `document.getElementById('health').textContent.replace(/n\d$/, 'N')`
)

func TestHeaderFollowsNodes(t *testing.T) {
	t.Parallel() // it mostly waits
	nodes := threeNodes(t)
	b := open(t, "Failed to load resource: ")
	b.do(chromedp.Navigate(nodes[0].url + "/ui/"))
	b.becomes(health, "3 of 3 nodes, leader N")
	t.Cleanup(func() { signalAll(t, nodes[1:], syscall.SIGCONT) })
	signalAll(t, nodes[2:], syscall.SIGSTOP)
	b.becomes(health, "2 of 3 nodes, leader N")
	signalAll(t, nodes[1:], syscall.SIGSTOP)
	b.becomes(health, "1 of 3 nodes, no leader")
	signalAll(t, nodes[1:], syscall.SIGCONT)
	b.becomes(health, "3 of 3 nodes, leader N")
}

func TestHeaderOfRoleUser(t *testing.T) {
	l := newLab(t)
	b := l.visit("half a token…", "#/trees")
	b.sees("This is not a token")
	b.do(chromedp.SendKeys(chromedp.CSS(`#token`), l.user+"\r"))
	b.sees("eva", "Sign out")
	b.becomes(tabs, "Status,Jobs,Usage,Trees,Capacity,Find,Projects,Changes")
	b.becomes(`String(document.getElementById('health').hidden)`, "true")
}

// The role member may not see Status, so it starts on Jobs.
func TestMemberStartsOnAllowedView(t *testing.T) {
	l := newLab(t)
	l.populate(provider("gpu-1", "", "PGPU", 8))
	l.send("POST", "txn", object{"ops": record{"53999fda", "maximiliane.mustermann", "first-job", "make"}.start()})
	b := l.visit(l.member, "")
	b.sees("first-job")
	b.becomes(`location.hash`, "#/jobs")
	b.becomes(tabs, "Jobs")
	b.screenshot("member")
	b.run(`location.hash = '#/status'`)
	b.sees("the policy does not allow")
	b.do(chromedp.Click(chromedp.CSS(`.brand`)))
	b.sees("first-job")
}

func TestHeaderHasOneRow(t *testing.T) {
	l := newLab(t)
	b := l.visit(l.admin, "#/trees")
	b.sees("root", "1 of 1 node, leader")
	const layout = `{
		const box = (selector) => document.querySelector(selector).getBoundingClientRect();
		const brand = box('.brand'), search = box('#go-name'), signOut = box('#sign-out');
		const parts = [...document.querySelectorAll('header nav a, #health, #sign-out, #go-name')];
		if (parts.some((e) => e.getBoundingClientRect().top >= brand.bottom)) 'two rows';
		else if (search.right > innerWidth || search.left < signOut.right || search.width < 90) 'no room for the search box';
		else 'one row';
	}`
	for _, user := range []string{"root", "maximiliane.mustermann@example.org"} {
		for _, width := range []int64{1024, 1280, 1920} {
			b.do(chromedp.EmulateViewport(width, 300))
			b.run(fmt.Sprintf(`document.getElementById('user').textContent = %q`, user))
			b.screenshot(fmt.Sprint("header-", len(user), "-", width))
			if got, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](layout)); err != nil || got != "one row" {
				t.Errorf("%s at %d pixels: got %q and the error %v, want one row", user, width, got, err)
			}
		}
	}
}

// When a token ends and somebody else signs in, the page drops what the former user has read.
func TestAnotherUserSignsIn(t *testing.T) {
	l := newLab(t)
	l.populate(provider("first", "", "VCPU", 4))
	w := openWindow(t, l.url+"/ui/#/changes")
	w.signIn(l.admin)
	w.sees("root Sign out", "new provider first")
	w.run(`sessionStorage.setItem('treenode-token', 'revoked')`)
	w.signIn(l.user)
	w.sees("eva Sign out", "Your role may not read earlier changes", "No changes yet")
}

// The time that a user takes to sign in is not load on the node, and must not slow the refreshes.
func TestSlowSignIn(t *testing.T) {
	l := newLab(t)
	b := l.visit("", "#/projects")
	b.sees("Sign in")
	b.run(`{ const now = performance.now.bind(performance); performance.now = () => now() + 3_600_000; }`)
	b.do(chromedp.SendKeys(chromedp.CSS(`#token`), l.user+"\r"))
	b.sees("There are no claims")
	b.becomes(`String(requests.some((r) => r.path.startsWith('/v1/watch')) || 'no watch yet')`, "true")
	b.becomes(`String(requests.find((r) => r.path.startsWith('/v1/watch')).at - requests.findLast((r) => r.path === '/v1/usage').at < 25_000)`, "true")
}

// Under a rate limit, a view keeps its content, says that it is behind, and catches up.
func TestRateLimit(t *testing.T) {
	t.Parallel() // it mostly waits
	l := newLab(t)
	l.populate(provider("first", "", "VCPU", 4))
	b := l.visit(l.user, "#/trees")
	b.sees("first")
	b.run(`window.unlimited = fetch; window.fetch = async () => new Response('{}', { status: 429, headers: { 'Retry-After': '1' } })`)
	l.populate(provider("second", "", "VCPU", 4))
	b.sees("Updates are delayed", "first")
	b.run(`window.fetch = unlimited`)
	b.sees("second")
	b.do(chromedp.WaitNotVisible(chromedp.CSS(`#delay`)))
}
