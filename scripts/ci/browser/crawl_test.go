package browser

import (
	_ "embed"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

//go:embed crawl.js
var crawler string

// crawl follows each kind of link, and tries each field and each option of a menu, in all views that it reaches. A script
// error fails the test, and so does a view that shows only an error. It also fails unless the wanted steps were among them.
func (b tab) crawl(want ...string) {
	b.t.Helper()
	b.sees("Sign out", "leader")
	b.run(crawler)
	var taken []string
	for {
		b.deadline.Reset(patience)
		result, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](`crawl.next()`, chromedp.EvalAwaitPromise))
		if err != nil {
			b.t.Fatalf("after the steps %q: %v", taken, err)
		}
		if result == "" {
			break
		}
		step, trouble, _ := strings.Cut(result, "\n")
		b.t.Log(step)
		if trouble != "" {
			b.t.Errorf("%s: got the error %q, want a view", step, trouble)
		}
		taken = append(taken, step)
	}
	for _, step := range want {
		if !slices.Contains(taken, step) {
			b.t.Errorf("the step %q was not taken", step)
		}
	}
}

func TestEveryLinkAndFilter(t *testing.T) {
	t.Run("empty", func(t *testing.T) {
		l := newLab(t)
		l.populate(provider("gpu-1", "", "", 0)) // for the fields that take a name
		// Without GPUs, Status shows its filters only while one is chosen.
		l.visit(l.admin, "#/status?free=true").crawl("link #/status?idle=true", "link #/users?")
	})
	t.Run("filled", func(t *testing.T) {
		l := newLab(t)
		l.addJobs()
		l.addVocabulary()
		for n := 1; n < 4; n++ {
			l.addHost(n)
		}
		l.visit(l.admin, "#/status").crawl(
			"link #/status?idle=true", "link #/jobs?id", "link #/capacity?at", "link #/projects?consumer", "link #/changes?target",
			"field #/status host=gpu-1", "field #/trees Order=PGPU", "field #/find find-in_one=tree", "field header go-name=gpu-1")
	})
}
