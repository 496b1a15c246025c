package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// enqueue submits a job, and keeps it in the queue for some GPUs.
func (l lab) enqueue(r record, gpus int) {
	l.t.Helper()
	l.send("POST", "jobs", r.spec())
	l.waitForGPUs(r.id, r.user, r.command, gpus, 4*time.Hour)
}

// addCrowd adds 150 jobs of twelve people. Seven of eight GPUs are taken for two hours. Ida waits for all eight, then
// 70 jobs of eva's sweep wait for one each, and last a job of zoe.
func (l lab) addCrowd(b tab) {
	l.t.Helper()
	host := object{"uuid": uuidOf(1, 0, 0), "name": "gpu-1", "inventories": object{"PGPU": object{"total": 8}}}
	ops := []object{{"populate": object{"providers": []object{host}}}}
	people := strings.Fields("ann bob chen dmitri fatima li omar priya maximiliane")
	names := strings.Fields("sft eval-mmlu notebook distil-7b ablation-without-positional-encoding probe rlhf tokenize baseline")
	for n := range 71 {
		r := sweepJob(n)
		if n < 24 {
			r = record{fmt.Sprintf("e0d1%04x", n), people[n%9], names[(n+n/18+1)%9], "python main.py"}
		}
		end := r.end("done", 0, "", time.Duration(n)*9*time.Minute)
		if n%10 == 1 {
			end = r.end("failed", 137, "", time.Hour)
		}
		end["end_job"].(object)["gpu_use"] = object{"mean_utilization": 20 + n, "peak_memory_mib": n << 10}
		ops = append(ops, end)
	}
	l.send("POST", "txn", object{"ops": ops})
	for n := range 7 {
		start := record{fmt.Sprintf("c41f%04x", n), people[n], names[n], "python main.py"}.start()
		start[1]["hold"].(object)["for_seconds"] = 7200
		l.send("POST", "txn", object{"ops": start})
	}
	samples := []object{{"provider": host["uuid"], "memory_mib": 1 << 15, "utilization": 93}}
	l.send("PUT", "providers/gpu-1/heartbeat", object{"every_seconds": 600, "usage": object{"gpus": samples}})
	l.enqueue(record{"7d87bfb5", "ida", "pretrain", "torchrun pretrain.py"}, 8)
	b.sees("gpu-1 is reserved for this job")
	for n := range 70 {
		l.enqueue(sweepJob(100+n), 1)
	}
	b.sees("70 jobs")
	l.enqueue(record{"20e20e20", "zoe", "", "python quick.py"}, 1)
}

// prints runs a command as the administrator, and compares its output with regular expressions.
func (l lab) prints(command string, patterns ...string) {
	l.t.Helper()
	l.t.Setenv("TREENODE_TOKEN", l.admin)
	got := shell{program(l.t), l.url}.run(l.t, strings.Fields(command)...)
	l.t.Logf("$ treenode %s\n%s", command, got)
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(got) {
			l.t.Errorf("treenode %s: got the output above, want a match of %q", command, pattern)
		}
	}
}

// fitsPhone checks that the page needs no scrolling sideways on a phone, and takes a picture at both widths.
func (b tab) fitsPhone(name string) {
	b.t.Helper()
	b.screenshot(name)
	b.do(chromedp.EmulateViewport(390, 800))
	b.becomes(`String(document.documentElement.scrollWidth <= 390)`, "true")
	b.screenshot(name + "-phone")
	b.do(chromedp.EmulateViewport(1280, 900))
}

// In a crowded lab, a sweep hides nobody, and the page agrees with the commands.
func TestCrowdedLab(t *testing.T) {
	l := newLab(t)
	b := l.openJobs(l.admin)
	b.sees("No job is waiting")
	b.do(chromedp.Click(`//nav/a[text()="Status"]`))
	l.addCrowd(b)
	b.becomes(`[...document.querySelectorAll('.waiting tbody tr')].map((e) => e.cells[0].textContent + ' ' + e.cells[1].textContent).join()`, "1 ida,2 eva,72 zoe")
	b.becomes(`String(document.querySelectorAll('.waiting .hint').length)`, "0")
	b.fitsPhone("crowd-status")
	l.prints("status", `Waiting:\n1 +ida .*\n2 +eva .*lr-sweep.* 70 jobs\n72 +zoe .*ID 20e20e20$`)
	l.prints("jobs 7d87bfb5", `7 jobs running on gpu-1: ann \(c41f0000 sft\), bob `)
	l.prints("jobs 20e20e20", `71 jobs: ida \(7d87bfb5 pretrain\), eva \(70 jobs of lr-sweep\)`, `with --for 1h5\dm or less`)

	b.do(chromedp.Click(`//nav/a[text()="Jobs"]`))
	b.sees("117 jobs", "70 waiting", "8 each", "next starts in", "93% now", "67%, 70 GiB", "25%, 9 GiB")
	b.becomes(`String([...document.querySelectorAll('tbody tr')].filter((e) => e.offsetHeight < 32).length)`, "25")
	b.fitsPhone("crowd-jobs")
	b.do(chromedp.Click(`//a/code[text()="20e20e20"]`))
	b.sees("71 jobs: ida (7d87bfb5, pretrain), eva (70 jobs, lr-sweep)")
	b.fitsPhone("crowd-job")

	b.do(chromedp.Click(`//nav/a[text()="Usage"]`))
	b.sees("when the audit begins", "the time so far of 72 jobs still waiting", "No work is shown")
	b.becomes(`document.querySelector('td[data-head=Jobs]').textContent`, "79")
	l.prints("usage --report", `unknown +[\d.]+ +\d+% +- +79 `, "no WORKED if under half", "72 jobs still waiting", "has nothing before")
	l.prints("usage --report --since 1d -o csv", `\nall,total,.*,,79,[\d.]+,[\d.]+\n`)
	l.prints("usage --report --since 9d --until 2d", "No GPUs are recorded in this period")
	l.prints("usage --report -o json", `"waiting_jobs": 72`)

	l.send("POST", "jobs", sweepJob(170).spec()) // It waits outside the queue.
	l.prints("status", "70 of 71 jobs")
	b.do(chromedp.Click(`//nav/a[text()="Status"]`))
	b.sees("70 of 71 jobs")
}

// Two people submit in loops, one with a name for each job and one without names.
func TestLoopsOfSubmitHideNobody(t *testing.T) {
	l := newLab(t)
	b := l.openJobs(l.admin)
	l.send("POST", "txn", object{"ops": []object{{"populate": object{"providers": []object{{"name": "gpu-1", "inventories": object{"PGPU": object{"total": 8}}}}}}}})
	start := record{"c41f9e07", "omar", "long", "python long.py"}.start()
	job := start[2]["start_job"].(object)["job"].(object)
	job["wants"], job["fields"] = "MEMORY_MB=64,PGPU=1 (h100)", object{"30": "5", "31": "2"}
	l.send("POST", "txn", object{"ops": start})
	for n := range 12 {
		l.enqueue(record{fmt.Sprintf("a11a%04x", n), "ann", fmt.Sprint("seed-", n), "python a.py"}, 8)
		l.enqueue(record{fmt.Sprintf("b0b0%04x", n), "bob", "", "python b.py"}, 8)
	}
	l.wait("20e20e20", "zoe", "python quick.py") // Like a job of "treenode run", it has no record.
	const users = `[...document.querySelectorAll('td[data-head=User]')].map((e) => e.textContent).sort().join()`
	const loops = "ann,ann,ann,ann,bob,bob,bob,bob,"
	b.becomes(users, loops+"omar,zoe")
	b.sees("9 more jobs", "running part 2 of 5")
	b.becomes(`[...document.querySelectorAll('td[data-head=GPUs]')].map((e) => e.textContent).join('')`, "18888888")
	b.fitsPhone("loops-jobs")
	l.prints("usage --report", "25 jobs still waiting", "1 requeued job")

	b.do(chromedp.Click(`//nav/a[text()="Status"]`))
	b.becomes(users, loops+"zoe")
	b.fitsPhone("loops-status")
	b.do(chromedp.Click(`//tr[td="ann"]//a[.="9 more jobs"]`))
	b.becomes(users, strings.Repeat("ann,", 11)+"ann")

	// This loop is longer than the list of jobs.
	for n := range 210 {
		l.send("POST", "jobs", record{fmt.Sprintf("b0b1%04x", n), "bob", "", "python b.py"}.spec())
	}
	b.do(chromedp.Click(`//nav/a[text()="Jobs"]`))
	b.sees("219 more jobs")
	b.becomes(users, loops+"omar,zoe")
	b.do(chromedp.Click(`//a[.="9 more jobs"]`))
	b.becomes(`String(document.querySelectorAll('tbody tr').length)`, "12")

	// A name that is used again shares a row, which still shows the part.
	l.send("POST", "jobs", record{"c41f9e08", "omar", "long", "python long.py"}.spec())
	b.do(chromedp.Click(`//nav/a[text()="Jobs"]`))
	b.sees("1 running", "1 waiting", "part 2 of 5")
}

// growingSeries returns thirteen weeks in which the claimed share rises by 4 points a week.
func growingSeries(model string, firstPercent int) object {
	monday := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
	var weeks []object
	for n := range 13 {
		percent := firstPercent + 4*n
		weeks = append(weeks, object{
			"since": monday.AddDate(0, 0, 7*n), "until": monday.AddDate(0, 0, 7*n+7), "capacity_hours": 4200, "claimed_hours": 42 * percent,
			"claimed_percent": percent, "measured_hours": 40 * percent, "worked_percent": 60 + n, "jobs": 100, "median_wait_seconds": 50 * n * n, "p90_wait_seconds": 200 * n * n,
		})
	}
	return object{"model": model, "total": weeks[6], "weeks": weeks}
}

// A new node has no months of history, so a proxy responds with a report of its own.
func TestUsageChart(t *testing.T) {
	address, _ := serve(t, t.TempDir())
	target, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(target))
	mux.HandleFunc("/v1/usage/report", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(object{
			"node": "n1", "since": "2026-01-05T00:00:00Z", "until": "2026-04-06T00:00:00Z", "blocked_jobs": 3,
			"gaps": []object{{"from": "2026-02-01T00:00:00Z", "to": "2026-02-02T00:00:00Z"}},
			"all":  growingSeries("", 40), "models": []object{growingSeries("H100 80GB", 50), growingSeries("<i>y</i>", 30)},
		})
	})
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close)
	b := open(t)
	b.do(chromedp.Navigate(proxy.URL + "/ui/#/usage"))
	b.sees("<i>y</i>", "128 GPU-hours without a measurement", "3 jobs with --after", "1 gap")
	const seventhWeek = `[...document.querySelectorAll('.plot > div:nth-of-type(7) div')].map((e) => e.style.height).join()`
	b.becomes(seventhWeek, "64%,66%,25%,25%")
	b.fitsPhone("usage")
	b.do(chromedp.Click(`//nav/a[text()="H100 80GB"]`))
	b.becomes(seventhWeek, "74%,66%,25%,25%")
	lab{t: t, url: proxy.URL}.prints("usage --report", `2026-02-16 +25 +64% +66% +100 +30m +2h +74% +54%\n`, "128.0 of the 2688.0", "1 gap")
}
