package browser

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

var screenshots = flag.String("screenshots", "", "directory for pictures of the page; docs/using/web-page.png is the top 1053 rows of status-4.png, and trees.png the top 745 of trees-farm.png, in 256 colours")

type object = map[string]any

// lab is a node with tokens, which a test fills through the API.
type lab struct {
	t   *testing.T
	url string
	// admin, user and member are tokens with these roles.
	admin, user, member string
	// stop ends the node, and start starts it again with its data.
	start, stop func()
}

func newLab(t *testing.T, flags ...string) lab {
	t.Helper()
	sh, tokens, address := shell{binary: program(t)}, filepath.Join(t.TempDir(), "tokens.yaml"), freeAddress(t)
	l := lab{
		t: t, url: "http://" + address,
		admin:  sh.run(t, "token", "new", "--user", "root", "--project", "lab", "--roles", "admin", "--file", tokens),
		user:   sh.run(t, "token", "new", "--user", "eva", "--project", "lab", "--roles", "user", "--file", tokens),
		member: sh.run(t, "token", "new", "--user", "maximiliane.mustermann", "--project", "lab", "--roles", "member", "--file", tokens),
	}
	args := []string{
		"serve", "--data-dir", t.TempDir(), "--listen", address, "--peer-listen", freeAddress(t),
		"--audit-dir", t.TempDir(), "--auth", "tokens", "--auth-tokens-file", tokens, "--log-level", "error",
	}
	var stop func()
	l.start = func() {
		_, _, stop = startStoppable(t, sh.binary, append(args, flags...)...)
		waitFor(t, l.url+"/readyz")
	}
	l.stop = func() { stop() }
	l.start()
	return l
}

// try sends a request as the administrator, and decodes the response into result.
func (l lab) try(method, path string, body object, result any) error {
	encoded, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(l.t.Context(), method, l.url+"/v1/"+path, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Content-Type": {"application/json"}, "X-Auth-Token": {l.admin}}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, path, text)
	}
	return json.Unmarshal(text, result)
}

func (l lab) send(method, path string, body object) {
	l.t.Helper()
	if err := l.try(method, path, body, &object{}); err != nil {
		l.t.Fatal(err)
	}
}

func uuidOf(kind, host, n int) string {
	return fmt.Sprintf("%08d-0000-4000-8000-%06d%06d", kind, host, n)
}

// job is a claim of some GPUs of a host.
type job struct {
	first, count  int
	user, command string
	age, left     time.Duration
}

// jobs has the claims of four hosts. Further hosts repeat them.
var jobs = [4][]job{
	{{0, 4, "eva", "python train.py", 130 * time.Minute, 110 * time.Minute}},
	{{0, 2, "ann", "vllm", 27 * time.Hour, 45 * time.Hour}, {2, 1, "li", "jupyter-lab", 40 * time.Minute, 200 * time.Minute}, {4, 4, "omar", "torchrun sft.py", 9 * time.Hour, 3 * time.Hour}},
	{{0, 1, "li", "python eval.py", 6 * time.Minute, 54 * time.Minute}, {1, 2, "eva", "python sweep.py", 3 * time.Hour, 9 * time.Hour}},
	{{0, 6, "ann", "python pretrain.py", 50 * time.Hour, 22 * time.Hour}},
}

// addVocabulary creates the traits and the pool of licences that addHost needs.
func (l lab) addVocabulary() {
	l.t.Helper()
	ops := []object{{"create_resource_class": object{"name": "CUSTOM_MATLAB"}}}
	for _, trait := range []string{"MODEL_NVIDIA_H100", "MODEL_NVIDIA_A100", "MEMORY_80GB", "MEMORY_40GB"} {
		ops = append(ops, object{"create_trait": object{"name": "CUSTOM_GPU_" + trait}})
	}
	l.send("POST", "txn", object{"ops": append(ops, object{"populate": object{"providers": []object{{"name": "licences", "inventories": object{"CUSTOM_MATLAB": object{"total": 10}}}}}})})
}

// addHost publishes a host with eight GPUs, its jobs and their load.
func (l lab) addHost(n int) {
	l.t.Helper()
	name := "gpu-" + strconv.Itoa(n+1)
	model := [][]string{{"CUSTOM_GPU_MODEL_NVIDIA_H100", "CUSTOM_GPU_MEMORY_80GB"}, {"CUSTOM_GPU_MODEL_NVIDIA_A100", "CUSTOM_GPU_MEMORY_40GB"}}[n/2%2]
	providers := []object{{"name": name, "traits": []string{"COMPUTE_NODE"}}}
	for i := range 8 {
		providers = append(providers, object{
			"uuid": uuidOf(1, n, i), "name": fmt.Sprintf("%s-gpu-%d", name, i), "parent": name, "traits": model, "inventories": object{"PGPU": object{"total": 1}},
		})
	}
	ops := []object{{"populate": object{"providers": providers}}}
	var samples []object
	for _, j := range jobs[n%4] {
		var allocations []object
		for i := j.first; i < j.first+j.count; i++ {
			allocations = append(allocations, object{"provider": uuidOf(1, n, i), "resources": object{"PGPU": 1}})
			samples = append(samples, object{"provider": uuidOf(1, n, i), "memory_mib": (min(j.count, 4)*15 + 1) << 10 >> (n / 2 % 2), "utilization": min(j.count*45, 99-i%3)})
		}
		if n == 0 {
			allocations = append(allocations, object{"provider": "licences", "resources": object{"CUSTOM_MATLAB": 4}})
		}
		details := object{"command": j.command, "started_at": time.Now().Add(-j.age)}
		ops = append(ops,
			object{"claim": object{"consumers": []object{{"uuid": uuidOf(2, n, j.first), "project": "lab", "user": j.user, "allocations": allocations, "details": details}}}},
			object{"hold": object{"consumer": uuidOf(2, n, j.first), "for_seconds": j.left.Seconds()}})
	}
	l.send("POST", "txn", object{"ops": ops})
	if n == 2 {
		l.send("PUT", "providers/gpu-3-gpu-4/cordon", object{"reason": "treenode agent: in use without a claim by bob (pid 4242, python)"})
		l.send("PUT", "providers/gpu-3-gpu-5/cordon", object{"reason": "treenode agent: in use without a claim by an unknown user (pid 0, memory over half full)"})
		l.send("PUT", "providers/gpu-3-gpu-7/cordon", object{"reason": "fan broken"})
		samples = append(samples, object{"provider": uuidOf(1, n, 4), "memory_mib": 12 << 10, "utilization": 0})
	}
	l.send("PUT", "providers/"+name+"/heartbeat", object{"every_seconds": 600, "usage": object{"gpus": samples}})
}

// wait keeps a claim for eight GPUs in the queue until the test ends. With an ID, the claim is a job's.
func (l lab) wait(id, user, command string) { l.waitForGPUs(id, user, command, 8, time.Hour) }

func (l lab) waitForGPUs(id, user, command string, gpus int, lasts time.Duration) {
	find := object{
		"question": object{"groups": []object{{"resources": object{"PGPU": gpus}}}}, "project": "lab", "user": user,
		"for_seconds": lasts.Seconds(), "wait_seconds": 3600, "details": object{"command": command},
	}
	if id != "" {
		find["consumers"] = []string{consumerOf(id)}
	}
	go func() {
		var resp struct{ Waiting struct{ Ticket string } }
		for l.try("POST", "claims", object{"find": find}, &resp) == nil {
			find["ticket"] = resp.Waiting.Ticket
		}
	}()
}

func (b tab) screenshot(name string) {
	b.t.Helper()
	if *screenshots == "" {
		return
	}
	b.run(`document.getAnimations().forEach((a) => a.finish())`)
	picture, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
	if err == nil {
		err = os.WriteFile(filepath.Join(*screenshots, name+".png"), picture, 0o600)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// chartShows chooses a period for the chart of GPU-hours, and waits for the bars of the given users.
func (b tab) chartShows(days, users string) {
	b.t.Helper()
	b.sees("GPU-hours by user", "when the audit begins")
	b.becomes(`String(Object.assign(document.querySelector('.hours select'), {value: '`+days+`'}).dispatchEvent(new Event('change')))`, "true")
	b.becomes(`[...document.querySelectorAll('.hours li a')].map((e) => e.textContent).sort().join()`, users)
}

// A person with the role user signs in, and sees who has what as the lab grows.
func TestStatusAsUser(t *testing.T) {
	l := newLab(t)
	l.addVocabulary()
	l.addHost(0)
	l.wait("7d87bfb5", "ida", "python pretrain.py")

	b := open(t, "Failed to load resource: the server responded with a status of 40")
	b.do(chromedp.Navigate(l.url + "/"))
	b.sees("Sign in", "login line")
	b.becomes(`String(document.body.innerText.includes('openstack'))`, "false")
	b.do(chromedp.SendKeys(chromedp.CSS(`#token`), l.user+"\r"))
	b.sees("0 of 8 GPUs free", "4 reserved", "for ida", "H100 80GB", "python train.py", "61 GiB, 99%", "6 of 10 free", "gpu-1 is reserved for this job")
	b.becomes(`document.querySelector('.waiting h2 small').textContent`, "To cancel: treenode cancel ID")
	b.screenshot("status-1")

	for n := 1; n < 40; n++ {
		l.addHost(n)
		if n == 3 {
			b.sees("on 4 hosts", "python (pid 4242)", "no claim", "fan broken", "12 GiB, 0%")
			b.becomes(`[...document.querySelectorAll('.gpu.unclaimed .command')].map((e) => e.textContent).join()`, "python (pid 4242),memory over half full")
			b.chartShows("7", "ann,eva,li,omar")
			for i := range 24 {
				l.enqueue(sweepJob(i), 8)
			}
			b.sees("24 jobs")
			b.screenshot("status-4")
		}
	}
	b.sees("on 40 hosts")
	b.becomes(`[...document.querySelectorAll('.host h2')].slice(8, 11).map((e) => e.textContent).join()`, "gpu-9,gpu-10,gpu-11")
	b.screenshot("status-40")

	const markup = `<img src=x onerror=alert(1)>`
	l.wait("", markup, markup)
	l.send("POST", "claims", object{"find": object{
		"question": object{"below": "gpu-4", "groups": []object{{"resources": object{"PGPU": 1}}}}, "project": "lab", "user": "<b>x</b>", "details": object{"command": "<i>y</i>"},
	}})
	b.sees(markup, "<b>x</b>", "<i>y</i>", "treenode cancel ID, or for a longer ID treenode claim release ID")
	b.chartShows("90", "<b>x</b>,ann,eva,li,omar")
	b.becomes(`String(document.querySelectorAll('main img, main i').length)`, "0")

	b.do(chromedp.Click(`//nav/a[text()="Mine"]`))
	b.sees("60 GPUs on 20 hosts")
	b.do(chromedp.SendKeys(chromedp.CSS(`#host`), "gpu-?\r"))
	b.sees("16 GPUs on 5 hosts")
	b.run(`location.hash = '#/cluster'`)
	b.sees("Everything else needs an administrator")
}
