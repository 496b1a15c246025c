package browser

import (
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
