package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestUsersPage(t *testing.T) {
	l := newLab(t)
	l.send("POST", "users", object{"name": "ann", "project": "<i>vision</i>", "token_sha256": strings.Repeat("1", 64)})
	l.send("POST", "users", object{"name": "agent:gpu-1", "roles": []string{"agent"}, "token_sha256": strings.Repeat("2", 64)})

	b := open(t, "Failed to load resource: the server responded with a status of 40")
	b.do(chromedp.Navigate(l.url + "/ui/#/users"))
	b.sees("Sign in")
	b.do(chromedp.SendKeys(chromedp.CSS(`#token`), l.admin+"\r"))
	b.sees("ann", "project <i>vision</i>", "host gpu-1", "default")
	b.screenshot("users")
}
