package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// jobNames evaluates to the names, or else the commands, in the rows of the tab Jobs.
const jobNames = `[...document.querySelectorAll('td:first-child :is(b, bdi)')].map((e) => e.textContent).sort().join()`

// consumerOf returns the UUID of a job's claim, with the marks of package jobid.
func consumerOf(id string) string { return id + "-10b5-8000-8000-000000ca2ce1" }

// record describes a job of the project lab.
type record struct {
	id, user, name, command string
}

func (r record) spec() object {
	return object{"id": r.id, "project": "lab", "user": r.user, "name": r.name, "command": r.command, "wants": "PGPU=8", "log": "/home/" + r.user + "/treenode-" + r.id + ".log"}
}

// end returns the operation that ends the job, after it has run for 47 minutes.
func (r record) end(state string, exitCode int, reason string, ago time.Duration) object {
	return object{"end_job": object{
		"job": r.spec(), "consumer": consumerOf(r.id), "machine": "gpu-2", "state": state, "exit_code": exitCode, "reason": reason,
		"ran_millis": (47 * time.Minute).Milliseconds(), "ago_millis": ago.Milliseconds(),
	}}
}

// start returns the operations that start the job on gpu-1.
func (r record) start() []object {
	allocations := []object{{"provider": "gpu-1", "resources": object{"PGPU": 1}}}
	return []object{
		{"claim": object{"consumers": []object{{"uuid": consumerOf(r.id), "project": "lab", "user": r.user, "allocations": allocations}}}},
		{"hold": object{"consumer": consumerOf(r.id), "lease_seconds": 600}},
		{"start_job": object{"job": r.spec(), "consumer": consumerOf(r.id), "machine": "gpu-1"}},
	}
}

func sweepJob(n int) record {
	return record{fmt.Sprintf("5399%04x", n), "eva", "lr-sweep", "python train.py"}
}

const jobMarkup = `<img src=x onerror=alert(1)> &a=b`

// addJobs gives eva a sweep of 250 jobs and some others, and ann a sweep of the same name.
func (l lab) addJobs() {
	l.t.Helper()
	ops := []object{{"populate": object{"providers": []object{{"name": "gpu-1", "inventories": object{"PGPU": object{"total": 8}}}}}}}
	for n := range 247 {
		state, exitCode, reason := "done", 0, ""
		switch {
		case n == 0:
			state, exitCode, reason = "failed", 127, "python: command not found"
		case n == 90:
			state = "timeout"
		case n == 99:
			state, exitCode = "failed", 137
		case n%10 == 0 && n < 70:
			state, exitCode = "failed", 1
		}
		ops = append(ops, sweepJob(n).end(state, exitCode, reason, time.Duration(250-n)*time.Minute))
	}
	for n := range 6 {
		ops = append(ops, record{fmt.Sprintf("a11a%04x", n), "ann", "lr-sweep", "python tune.py"}.end("failed", 2, "ann's own trouble", 9*time.Hour))
	}
	ops = append(ops,
		record{"0c4e11d2", "eva", jobMarkup, "<i>y</i>"}.end("failed", 3, "<i>why</i>", 8*time.Hour),
		record{"e90b7a33", "eva", "", "python plot.py"}.end("canceled", 0, "canceled by root", time.Hour),
		record{"01d01d00", "eva", "last-week", "make"}.end("done", 0, "", 72*time.Hour))
	l.send("POST", "txn", object{"ops": ops})
	l.send("POST", "txn", object{"ops": append(sweepJob(247).start(), sweepJob(248).start()...)})
	l.send("POST", "jobs", sweepJob(249).spec())
	l.wait(sweepJob(249).id, "eva", "python train.py")
}

func (l lab) openJobs(token string) tab {
	l.t.Helper()
	b := open(l.t, "Failed to load resource: the server responded with a status of 40")
	b.do(chromedp.Navigate(l.url + "/ui/#/jobs"))
	b.sees("Sign in")
	b.do(chromedp.SendKeys(chromedp.CSS(`#token`), token+"\r"))
	return b
}

func TestJobsAsUser(t *testing.T) {
	l := newLab(t)
	b := l.openJobs(l.user)
	b.sees("No job is waiting or running, and none has ended in the last day")
	l.addJobs()
	b.sees("250 jobs", "238 done", "8 failed", "1 timeout", "2 running", "1 waiting", "gpu-1", "gpu-2", "47m", "canceled by root", "<i>why</i>")
	b.becomes(jobNames, jobMarkup+",lr-sweep,python plot.py")
	b.becomes(`String(document.querySelectorAll('main img, main i').length)`, "0")
	b.becomes(`[...document.querySelector('.progress').children].map((e) => e.style.flexGrow).join()`, "238,8,1,2,1")
	b.screenshot("jobs-user")

	// A new failure is counted.
	l.send("POST", "txn", object{"ops": []object{sweepJob(248).end("failed", 9, "the newest trouble", 0)}})
	b.sees("9 failed")

	// A keyboard opens a name and a job, selects a command, and chooses a state.
	b.do(chromedp.Focus(`//a[.="lr-sweep"]`), chromedp.KeyEvent("\r"))
	b.sees("Not shown: 50 older jobs", "not enough is free")
	b.do(chromedp.Focus(`//a[.="539900f9"]`), chromedp.KeyEvent("\r"))
	b.sees("/home/eva/treenode-539900f9.log", "treenode logs 539900f9")
	b.do(chromedp.Focus(`//code[text()="treenode cancel 539900f9"]`))
	b.becomes(`getSelection().toString().trim()`, "treenode cancel 539900f9")
	b.do(chromedp.Focus(`//a[.="lr-sweep"]`), chromedp.KeyEvent("\r"))
	b.do(chromedp.Focus(`//nav/a[text()="Failures"]`), chromedp.KeyEvent("\r"))
	b.sees("python: command not found", "the newest trouble", "perhaps memory ran out", "its time was over", "250 jobs")
	b.becomes(`document.querySelectorAll('tbody tr').length + ' ' + document.activeElement.textContent`, "11 Failures")
	b.screenshot("jobs-failures")

	b.do(chromedp.Click(`//h1/a`), chromedp.Click(`//a[.="0c4e11d2"]`))
	b.sees("Exit code\n3", "<i>y</i>", "<i>why</i>")
	b.do(chromedp.Click(`//dd/a[starts-with(., "<img")]`))
	b.becomes(jobNames, "<i>y</i>")
	b.do(chromedp.Click(`//h1/a`))
	b.sees("python plot.py")
	b.do(chromedp.Click(`//nav/a[text()="7 days"]`))
	b.sees("last-week")
}

func TestJobsAsAdministrator(t *testing.T) {
	l := newLab(t)
	l.addJobs()
	l.send("POST", "txn", object{"ops": record{"c41f9e07", "omar", "sft", "torchrun sft.py"}.start()})
	b := l.openJobs(l.admin)
	b.sees("everybody's", "250 jobs", "6 failed", "omar")
	b.becomes(jobNames, jobMarkup+",lr-sweep,lr-sweep,python plot.py,sft")
	dark := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}}}
	if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, dark); err != nil {
		t.Fatal(err)
	}
	b.fitsPhone("jobs-dark")
	b.do(chromedp.Click(`//nav/a[text()="Failures"]`))
	b.sees("ann's own trouble")
	b.do(chromedp.Click(`//nav/a[text()="All"]`))
	b.sees("250 jobs")
	b.do(chromedp.Click(`//nav/a[text()="Mine"]`))
	b.sees("yours", "No job is waiting")
}

// Without users, the tab shows everybody's jobs. It goes on after the leader was killed.
func TestJobsAfterLeaderDies(t *testing.T) {
	binary := program(t)
	nodes := farm(t, binary)
	sh := shellOf(binary, nodes)
	lab{t: t, url: nodes[0].url}.send("POST", "jobs", sweepJob(1).spec())
	b := open(t, "Failed to load resource: ")
	b.do(chromedp.Navigate(nodes[1].url + "/ui/#/jobs"))
	b.sees("everybody's", "53990001", "○ waiting")
	nodes[0].kill(t)
	sh.run(t, "cancel", "53990001")
	b.sees("canceled by")
	b.do(chromedp.WaitNotVisible(chromedp.CSS(`#node`)))
}

// Without a leader, the tab keeps its list and lists ended jobs. It recovers by itself.
func TestJobsWithoutLeader(t *testing.T) {
	nodes := farm(t, program(t))
	lab{t: t, url: nodes[0].url}.send("POST", "txn", object{"ops": []object{sweepJob(1).end("failed", 1, "an old trouble", 0)}})
	b := open(t, "Failed to load resource: ")
	b.do(chromedp.Navigate(nodes[1].url + "/ui/#/jobs"))
	b.sees("53990001")
	signalOthers := func(signal syscall.Signal) {
		for _, n := range []node{nodes[0], nodes[2]} {
			if err := syscall.Kill(n.pid, signal); err != nil {
				t.Error(err)
			}
		}
	}
	t.Cleanup(func() { signalOthers(syscall.SIGCONT) })
	signalOthers(syscall.SIGSTOP)
	b.sees("knows no leader", "53990001")
	b.do(chromedp.Click(`//nav/a[text()="Failures"]`), chromedp.WaitVisible(`//nav/a[text()="Failures"][@aria-current]`))
	b.sees("an old trouble")
	signalOthers(syscall.SIGCONT)
	b.do(chromedp.WaitNotVisible(chromedp.CSS(`#node`)))
}

// A proxy responds as a cluster with old members does. The tab says what it needs, and notices the upgrade.
func TestJobsWithoutRecords(t *testing.T) {
	address, _ := serve(t, t.TempDir())
	target, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	var upgraded atomic.Bool
	node := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/jobs" && !upgraded.Load() {
			http.Error(w, `{"error": {"code": "not_found", "message": "the cluster keeps records of jobs once all its members use format level 11"}}`, http.StatusNotFound)
			return
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	b := open(t, "Failed to load resource: ")
	b.do(chromedp.Navigate(proxy.URL + "/ui/#/jobs"))
	b.sees("format level 11", "Upgrade all nodes")
	upgraded.Store(true)
	b.sees("No job is waiting")
}
