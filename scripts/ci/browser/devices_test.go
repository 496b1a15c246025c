package browser

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// machines are as "treenode agent" publishes them, but for the last two.
const machines = `providers:
- name: node-1
  traits: [COMPUTE_NODE]
  children:
  - name: node-1-numa-0
    traits: [HW_NUMA_ROOT]
    inventories: {VCPU: 32}
    children: [{name: node-1-gpu-0, inventories: {PGPU: 1}}, {name: node-1-gpu-1, inventories: {PGPU: 1}}]
  - name: node-1-numa-1
    traits: [HW_NUMA_ROOT]
    inventories: {VCPU: 32}
    children: [{name: node-1-gpu-2, inventories: {PGPU: 1}}, {name: node-1-gpu-3, inventories: {PGPU: 1}}]
- name: node-2
  traits: [COMPUTE_NODE]
  inventories: {VCPU: 64}
  children: [{name: node-2-pair, inventories: {PGPU: 2}}]
- {name: node-3, traits: [COMPUTE_NODE], inventories: {VCPU: 64}}
`

// written has the page note what it writes onto its map, and where.
const written = `window.written = new Map();
const write = CanvasRenderingContext2D.prototype.fillText;
CanvasRenderingContext2D.prototype.fillText = function (text, x, y) { written.set(text, [x, y]); return write.call(this, text, x, y); };`

// The map shows each device with who holds it; a click leads to it. What somebody calls a job is
// text, in the shell as well.
func TestDevices(t *testing.T) {
	url, _ := serve(t, t.TempDir())
	sh := shell{binary: program(t), endpoints: url}
	file := filepath.Join(t.TempDir(), "machines.yaml")
	if err := os.WriteFile(file, []byte(machines), 0o600); err != nil {
		t.Fatal(err)
	}
	const strange = `it's <b>$(mine)</b>`
	sh.run(t, "apply", "-f", file)
	sh.run(t, "claim", "new", "--name", "train-7", "node-1-gpu-0:PGPU=1", "node-2-pair:PGPU=1")
	sh.run(t, "claim", "new", "--name", strange, "node-1-gpu-3:PGPU=1")

	b := open(t, "Failed to load resource: the server responded with a status of 404") // racks are asked for, and none is marked
	b.do(chromedp.Navigate(url+"/ui/#/capacity"), chromedp.Evaluate[chromedp.Void](written))
	b.sees("PGPU", "50% of 6 taken", "node-3", "as it has no PGPU")
	b.do(chromedp.Click(`//a[strong="VCPU"]`))
	b.sees("0% of 192 taken")
	b.writes("numa-1", "32 free")
	b.do(chromedp.Evaluate[chromedp.Void](`written.clear()`), chromedp.Click(`//a[strong="PGPU"]`))
	b.writes("node-1", "gpu-0", "train-7", "gpu-3", strange, "pair", "free", "2 of 4 free")
	b.do(chromedp.Evaluate[chromedp.Void](`{
		const canvas = document.querySelector('canvas'), at = canvas.getBoundingClientRect(), [x, y] = written.get("gpu-3");
		canvas.dispatchEvent(new MouseEvent('click', { clientX: at.x + x + 3, clientY: at.y + y + 3 }));
	}`))
	b.sees("node-1-gpu-3", "Who holds it", strange)
	b.do(chromedp.Click(`//a[text()="node-1"]`))
	cordon(t, url, "node-1-gpu-2")
	b.sees("out of service")
	b.do(chromedp.Click(`//a[text()="node-1-gpu-2"]`))
	b.sees("It is out of service: fan broken", "treenode uncordon node-1-gpu-2")
	b.do(chromedp.Evaluate[chromedp.Void](`written.clear()`), chromedp.Click(`//nav/a[text()="Capacity"]`))
	b.writes("out of service", "1 of 4 free")
	b.do(chromedp.Click(`//a[text()="node-1"]`))
	b.sees("Including all providers below it", "50% taken", "held by train-7")

	b.do(chromedp.SendKeys(chromedp.CSS(`#go-name`), "nowhere"))
	b.sees("No name contains nowhere")

	b.do(chromedp.Navigate(url + "/ui/#/find?resources=PGPU%3D2"))
	b.sees("Nothing fits", "on any of 3 machines")
	b.do(chromedp.SetValue(chromedp.CSS(`input[name=resources]`), "PGPU=1,VCPU=40"), chromedp.Click(chromedp.CSS(`.question button`)))
	b.sees("on 2 machines", "To claim the first", "treenode claim new ")
	b.do(chromedp.SetValue(chromedp.CSS(`select[name=in_one]`), "rack"), chromedp.Click(chromedp.CSS(`.question button`)))
	b.sees("No provider is marked as a rack")
}

// cordon takes a provider out of service, once the node writes that kind of entry.
func cordon(t *testing.T, url, name string) {
	t.Helper()
	var said []byte
	for began := time.Now(); time.Since(began) < patience/2; time.Sleep(50 * time.Millisecond) {
		asked, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url+"/v1/providers/"+name+"/cordon", strings.NewReader(`{"reason": "fan broken"}`))
		if err != nil {
			t.Fatal(err)
		}
		asked.Header.Set("Content-Type", "application/json")
		answer, err := http.DefaultClient.Do(asked)
		if err != nil {
			t.Fatal(err)
		}
		said, err = io.ReadAll(answer.Body)
		if err := errors.Join(err, answer.Body.Close()); err != nil {
			t.Fatal(err)
		}
		if answer.StatusCode == http.StatusOK {
			return
		}
	}
	t.Fatalf("%s can't be cordoned: %s", name, said)
}

// writes waits until the map has all of that.
func (b tab) writes(words ...string) {
	b.t.Helper()
	b.becomes(`[`+"`"+strings.Join(words, "`,`")+"`"+`].filter((w) => !written.has(w)).join()`, "")
}
