package browser

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// patience limits each wait for a condition.
const patience = time.Minute

// tab is a browser's window.
type tab struct {
	t   *testing.T
	ctx context.Context
	// deadline closes the browser. Each step restarts it.
	deadline *time.Timer
}

// open starts a browser. Whatever its console complains about fails the test, unless it
// begins with something expected.
func open(t *testing.T, expected ...string) tab {
	t.Helper()
	var browser string
	for _, name := range []string{"chromium", "google-chrome", "chromium-browser"} {
		if found, err := exec.LookPath(name); err == nil {
			browser = found
			break
		}
	}
	if browser == "" {
		t.Skip("no chromium here")
	}
	bounded, cancel := context.WithCancel(context.Background())
	deadline := time.AfterFunc(patience, cancel)
	t.Cleanup(cancel)
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(browser), chromedp.NoSandbox, chromedp.WindowSize(1280, 900),
		chromedp.WSURLReadTimeout(patience))
	allocated, cancel := chromedp.NewExecAllocator(bounded, options...)
	t.Cleanup(cancel)
	ctx, cancel := chromedp.NewContext(allocated)
	t.Cleanup(cancel)
	err := chromedp.Listen(ctx, func(event any) {
		var complaint string
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			complaint = e.ExceptionDetails.Text
			if thrown := e.ExceptionDetails.Exception; thrown != nil {
				complaint += " " + thrown.Description
			}
		case *runtime.EventConsoleAPICalled: // the page logs the errors that it catches in a view
			if e.Type == "error" && len(e.Args) > 0 {
				complaint = "console.error: " + e.Args[0].Description
			}
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError {
				complaint = e.Entry.Text + " " + e.Entry.URL
			}
		}
		for _, beginning := range expected {
			if strings.HasPrefix(complaint, beginning) {
				return
			}
		}
		if complaint != "" {
			t.Errorf("the browser's console: %s", complaint)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return tab{t, ctx, deadline}
}

func (b tab) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	b.deadline.Reset(patience)
	if err := chromedp.Do(b.ctx, actions...); err != nil {
		b.t.Fatalf("%v; the page shows:\n%s", err, b.text())
	}
}

// text is what a reader sees.
func (b tab) text() string {
	text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.body.innerText`))
	if err != nil {
		return err.Error()
	}
	return text
}

// sees waits until the page shows all of that.
func (b tab) sees(words ...string) {
	b.t.Helper()
	b.deadline.Reset(patience)
	for _, word := range words {
		for !strings.Contains(b.text(), word) {
			if b.ctx.Err() != nil {
				b.t.Fatalf("%q did not appear", word)
			}
			time.Sleep(50 * time.Millisecond) // between two looks
		}
	}
}

// A reader finds a place, follows what others claim meanwhile, and does not notice that the
// leader was killed. Provider names are shown as text, even if they look like HTML.
func TestPage(t *testing.T) {
	binary := program(t)
	nodes := farm(t, binary)
	sh := shellOf(binary, nodes)
	const markup = `<img src=x onerror=alert(1)>`

	b := open(t, "Failed to load resource: ") // a node is killed, and unknown names are requested
	follower := nodes[1].url
	b.do(chromedp.Navigate(follower + "/"))
	b.sees("Status", "train-7")
	b.do(chromedp.Click(`//nav/a[text()="Trees"]`))
	b.sees("host-4-gpu-3", "LICENCE", "held by train-7")
	b.choose("host-1")
	b.fitsPhone("trees-farm")
	sh.run(t, "provider", "create", markup)
	b.do(chromedp.Click(`//nav/a[text()="Capacity"]`))
	b.sees("Capacity", "PGPU", "31% of 16", "rack-1", "rack-2", markup)
	if images, err := chromedp.Run(b.ctx, chromedp.Evaluate[int](`document.images.length`)); err != nil || images != 0 {
		t.Errorf("the name of a provider became %d images: %v", images, err)
	}
	b.groups()
	b.do(chromedp.Click(`//a[text()="rack-1"]`))
	b.sees("host-1", "held by train-7", "host-2")
	b.screenshot("provider")
	b.do(chromedp.Click(`//a[text()="host-1"]`))
	b.sees("Who holds it", "1 consumer")
	b.do(chromedp.Navigate(follower + "/ui/#/capacity?class=CUSTOM_GONE"))
	b.sees("No provider here has CUSTOM_GONE")
	b.do(chromedp.Navigate(follower + "/ui/#/capacity?in=aggregate:closed"))
	b.sees("There is no group closed", "rack-1")
	b.keyboard()

	b.do(chromedp.Click(`//nav/a[text()="Find"]`), chromedp.SendKeys(chromedp.CSS(`input[name=resources]`), "pg"))
	b.do(chromedp.WaitVisible(chromedp.CSS(`[role=option][aria-selected=true]`)), chromedp.SendKeys(chromedp.CSS(`input[name=resources]`), "\t2\r"))
	b.sees("It fits 5 times", "treenode claim new host-2-gpu-")
	b.do(chromedp.SendKeys(chromedp.CSS(`input[name=below]`), "CK-2"), chromedp.Click(`//li[@role="option"][contains(., "rack-2")]`), chromedp.Click(chromedp.CSS(`.question button`)))
	b.sees("It fits 3 times")
	b.do(chromedp.SetValue(chromedp.CSS(`input[name=resources]`), "PGPU=5"), chromedp.Click(chromedp.CSS(`.question button`)))
	b.sees("Nothing fits", "PGPU 4 instead of 5: 1 machine")
	b.do(chromedp.SetValue(chromedp.CSS(`input[name=resources]`), "PGPU=some"), chromedp.Click(chromedp.CSS(`.question button`)))
	b.sees(`"some" is not an amount of PGPU`)
	b.do(chromedp.Navigate(follower + "/ui/#/find?gpus=2&gpu_memory=40GB"))
	b.sees("It fits 4 times", "A100 40GB", "treenode claim new host-4-gpu-0")
	b.do(chromedp.SetValue(chromedp.CSS(`input[name=model]`), "b200"), chromedp.Click(chromedp.CSS(`.question button`)))
	b.sees("Nothing fits", "There are: 8 × H100 80GB, 4 × A100 40GB")

	b.do(chromedp.Click(`//nav/a[text()="Changes"]`))
	b.sees("New changes appear", "new provider")
	sh.run(t, "claim", "new", "--name", "before-the-fall", "--project", "painters", "host-2-gpu-0:PGPU=1")
	b.sees("before-the-fall of painters takes PGPU 1 of host-2-gpu-0")
	nodes[0].kill(t)
	sh.run(t, "claim", "new", "--name", "after-the-fall", "--project", "painters", "host-4-gpu-0:PGPU=1")
	b.sees("after-the-fall of painters takes PGPU 1 of host-4-gpu-0")

	b.do(chromedp.Click(`//nav/a[text()="Projects"]`))
	b.sees("painters")
	sh.run(t, "claim", "new", "--project", "sculptors", "host-2-gpu-1:PGPU=1")
	b.sees("sculptors")
	b.do(chromedp.Click(`//a[text()="painters"]`))
	b.sees("before-the-fall", "after-the-fall", "It holds PGPU 2")
	b.do(chromedp.Click(`//nav/a[text()="Cluster"]`))
	b.sees("All 3 members are healthy") // the killed node is started again
	nodes[1].kill(t)
	b.sees("This node does not respond", "Other nodes: ")
	b.do(chromedp.WaitNotVisible(chromedp.CSS(`#node`)))
}

// keyboard goes through the page without a mouse: what is drawn again keeps the focus, and names
// that nobody has are told where they were typed.
func (b tab) keyboard() {
	b.t.Helper()
	const here = `document.activeElement.textContent + document.activeElement.id`
	b.do(chromedp.Focus(`//a[strong="VCPU"]`), chromedp.KeyEvent("\r"), chromedp.WaitVisible(`//a[strong="VCPU"][@aria-current]`))
	b.becomes(here, "VCPU10% of 240 taken")
	b.do(chromedp.Focus(`//a[text()="rack-2"]`), chromedp.KeyEvent("\r"))
	b.sees("host-4-gpu-0")
	b.becomes(`document.activeElement.id`, "view")
	b.do(chromedp.SendKeys(chromedp.CSS(`#go-name`), "nobody\r"))
	b.becomes(`document.getElementById('go-name').validationMessage`, "There is no provider, consumer or id nobody.")
	b.do(chromedp.Evaluate[chromedp.Void](`document.getElementById('go-name').value = ''`), chromedp.SendKeys(chromedp.CSS(`#go-name`), "train-7\r"))
	b.sees("TRAINING of user ann")
}

// becomes waits until an expression has a value.
func (b tab) becomes(expression, want string) {
	b.t.Helper()
	b.deadline.Reset(patience)
	var last string
	for {
		got, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](expression))
		if err == nil && got == want {
			return
		}
		if err != nil || b.ctx.Err() != nil {
			b.t.Fatalf("%s is %q, want %q: %v", expression, last, want, err)
		}
		last = got
		time.Sleep(50 * time.Millisecond) // between two looks
	}
}

// groups are checked on so many hosts, 16 in each rack: r is the rack's number, n the host's in
// it, i the host's among all.
func (b tab) groups() {
	b.t.Helper()
	for _, c := range []struct {
		hosts      int
		name, want string
	}{
		{48, "`r${r}-n${n}`", "r1 r2"},
		{48, "`r${r}c${n}`", "r1 r2"},
		{48, "`cmp-${r}-${n}.cph.example.net`", "cmp-1 cmp-2"},
		{48, "`host${n}-rack${r}`", "rack1 rack2"},
		{48, "`n${n}.room${r}.example.net`", "room1.example.net room2.example.net"},
		{48, "`host${i}`", ""}, // so few are read one by one
		{48, "`0a3e3a5${r}-0000-4000-8000-${n}000`", ""},
		{300, "`r${r}n${n}`", "r1 r2"},
		{300, "`compute${i}`", "compute 1-9 compute 10-19"},
		{300, "`compute${String(i).padStart(4, 0)}.example.net`", "compute 0001-0009 compute 0010-0019"},
		{300, "`node-${i - 1}`", "node 0-9 node 10-19"},
		{300, "`${i < 9 ? 'gpu' : 'node'}${400 + i}`", "gpu 400-409 node 400-409"},
		{5000, "`compute${i}`", "compute 1-99 compute 100-199"},
		{300, "`host-${'abcdefghijklmnopqrst'[i % 20]}${'abcdefghijklmnopqrst'[Math.floor(i / 20)]}`", ""},
	} {
		got, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](fmt.Sprintf(`import('./groups.js').then(({ among, best, waysOf }) => {
			const names = Array.from({ length: %d }, (_, i) => ((r, n, i) => %s)(1 + Math.floor(i / 16), 1 + i %% 16, i + 1));
			const items = names.map((_, place) => ({ place }));
			return best(among(waysOf({ names, aggregates: [] }), items), items)?.examples.join(' ') ?? '';
		})`, c.hosts, c.name), chromedp.EvalAwaitPromise))
		if err != nil || got != c.want {
			b.t.Errorf("%d hosts called %s are in the groups %q, want %q: %v", c.hosts, c.name, got, c.want, err)
		}
	}
}

// Where the API wants a token, the page asks for one, says if it is wrong, and has it in no
// address.
func TestLogin(t *testing.T) {
	binary := program(t)
	tokens := filepath.Join(t.TempDir(), "tokens.yaml")
	token := shell{binary: binary}.run(t, "token", "new", "--user", "ann", "--system", "--roles", "reader", "--file", tokens)
	narrow := shell{binary: binary}.run(t, "token", "new", "--user", "bob", "--project", "web", "--roles", "reader", "--file", tokens)
	address := freeAddress(t)
	start(t, binary, "serve", "--data-dir", t.TempDir(), "--listen", address, "--peer-listen", freeAddress(t),
		"--auth", "tokens", "--auth-tokens-file", tokens, "--log-level", "error")
	waitFor(t, "http://"+address+"/readyz")

	b := open(t, "Failed to load resource: the server responded with a status of 40")
	b.do(chromedp.Navigate("http://" + address + "/ui/#/cluster"))
	b.sees("Sign in")
	b.do(chromedp.SendKeys(chromedp.CSS(`#token`), "guessed\r"))
	b.sees("The token is not valid")
	b.do(chromedp.SendKeys(chromedp.CSS(`#token`), narrow+"\r"))
	b.sees("the policy does not allow")
	b.do(chromedp.Click(`//button[text()="Use another token"]`), chromedp.SendKeys(chromedp.CSS(`#token`), token+"\r"))
	// The page reloads for the new user. Its tabs move until the header shows the cluster.
	b.sees("ann Sign out", "1 of 1 node", "the cluster has only one voter, so it stops if that node fails")
	b.do(chromedp.Click(`//nav/a[text()="Capacity"]`))
	b.sees("Nothing here yet")
	b.do(chromedp.Evaluate[chromedp.Void](`sessionStorage.setItem('treenode-token', 'ended')`), chromedp.Click(`//nav/a[text()="Projects"]`))
	b.sees("The token is not valid")
	b.do(chromedp.SendKeys(chromedp.CSS(`#token`), token+"\r"))
	b.sees("There are no claims")
	location, err := chromedp.Run(b.ctx, chromedp.Location())
	if err != nil || strings.Contains(location, token) {
		t.Errorf("the token is in the address %s: %v", location, err)
	}
}
