package browser

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"
)

var engine = flag.String("engine", "chromium", "the browser of TestPageStaysLive: chromium, firefox or webkit")

// window is a page in any of the three engines.
type window struct {
	driver
	t *testing.T
}

func openWindow(t *testing.T, url string) window {
	t.Helper()
	w := window{t: t}
	switch *engine {
	case "chromium":
		w.driver = chromium{open(t, "Failed to load resource: ")}
	case "firefox":
		w.driver = startFirefox(t)
	case "webkit":
		w.driver = startWebKit(t)
	default:
		t.Fatalf("got -engine %s, want chromium, firefox or webkit", *engine)
	}
	if err := w.navigate(url); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w window) run(script string) {
	w.t.Helper()
	if _, err := w.evaluate(`(() => { ` + script + `; return ''; })()`); err != nil {
		w.t.Fatal(err)
	}
}

// sees waits until the page shows all texts.
func (w window) sees(texts ...string) {
	w.t.Helper()
	for _, want := range texts {
		eventually(w.t, func() error {
			got, err := w.evaluate(`document.body.innerText`)
			if err == nil && !strings.Contains(got, want) {
				return fmt.Errorf("got the page\n%s\nwant %q in it", got, want)
			}
			return err
		})
	}
}

func (w window) signIn(token string) {
	w.t.Helper()
	eventually(w.t, func() error {
		got, err := w.evaluate(`String(document.getElementById('login')?.open)`)
		if err == nil && got != "true" {
			return errors.New("got no open dialog, want the one that asks for a token")
		}
		return err
	})
	w.run(fmt.Sprintf(`document.getElementById('token').value = %q; document.querySelector('#login button').click()`, token))
}

// A user signs in, opens each view, and follows twenty changes and a restart of the node.
func TestPageStaysLive(t *testing.T) {
	t.Parallel() // it mostly waits
	l := newLab(t)
	l.populate(provider("first", "", "PGPU", 4))
	claim := object{"uuid": uuidOf(2, 0, 0), "project": "shop", "user": "ann", "allocations": []object{{"provider": "first", "resources": object{"PGPU": 1}}}}
	l.send("POST", "txn", object{"ops": []object{{"claim": object{"consumers": []object{claim}}}}})
	w := openWindow(t, l.url+"/ui/#/trees")
	w.signIn("“" + l.admin + "”")
	w.sees("1 of 1 node, leader", "root", "Sign out")
	for _, view := range []struct{ address, text string }{
		{"status", "3 of 4 free"}, {"jobs", "everybody's"}, {"usage", "by week"}, {"capacity", "25% of 4 taken"},
		{"find?resources=PGPU%3D1", "It fits 3 times"}, {"projects", "shop"}, {"changes", "new provider"},
		{"cluster", "only one voter"}, {"users", "stores no users"}, {"trees", "1 of 4 taken"},
	} {
		w.run(`location.hash = '#/` + view.address + `'`)
		w.sees(view.text)
	}
	for n := range 20 {
		// WebKit leaves a watch open if it collects the request's signal, and six of those stop the page.
		w.run(`Array.from({ length: 8 }, () => new ArrayBuffer(16 << 20))`)
		name := fmt.Sprintf("host-%02d", n)
		l.populate(provider(name, "", "VCPU", 4))
		w.sees(name)
	}

	l.stop()
	w.sees("This node does not respond", "cluster state unknown", "host-19")
	w.run(`location.hash = '#/capacity'`)
	l.start()
	l.populate(provider("after-the-restart", "", "VCPU", 400))
	w.sees("22 providers", "1 of 1 node, leader")
	w.run(`location.hash = '#/trees'`)
	w.sees("after-the-restart")
	w.run(`document.getElementById('sign-out').click()`)
	w.sees("This cluster requires a token")
}
