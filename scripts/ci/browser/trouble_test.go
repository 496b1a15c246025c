package browser

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
)

// serve runs a node by itself until the test ends.
func serve(t *testing.T, dir string) (url string, pid int) {
	t.Helper()
	address := freeAddress(t)
	_, pid = start(t, program(t), "serve", "--data-dir", dir, "--listen", address, "--peer-listen", freeAddress(t), "--log-level", "error")
	waitFor(t, "http://"+address+"/healthz")
	return "http://" + address, pid
}

// The page of a node that is down shows the reason and the fix.
func TestNodeThatIsDown(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "damage.json"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	url, _ := serve(t, dir)
	b := open(t, "Failed to load resource: ")
	b.do(chromedp.Navigate(url + "/ui/"))
	b.sees("This node is unavailable", "damage.json is damaged")
	b.do(chromedp.Click(`//a[text()="What to do"]`))
	b.sees("is down, and cannot check the other members", "this may be the only copy")
}

// A hung node keeps its connections open, and must not be shown as healthy.
func TestNodeThatHangs(t *testing.T) {
	t.Parallel() // it mostly waits
	url, pid := serve(t, t.TempDir())
	b := open(t, "Failed to load resource: ")
	b.do(chromedp.Navigate(url + "/ui/#/cluster"))
	b.sees("one voter")
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGCONT) })
	b.sees("This node does not respond")
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	b.do(chromedp.WaitNotVisible(chromedp.CSS(`#node`)))
}
