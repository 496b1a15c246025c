package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestMachineMarkIsAdvisedOnlyForComputers(t *testing.T) {
	l := newLab(t)
	l.populate(
		provider("site", "", "", 0),
		provider("lab-1", "site", "", 0), provider("address-1", "lab-1", "IPV4_ADDRESS", 1),
		provider("lab-2", "site", "", 0), provider("address-2", "lab-2", "IPV4_ADDRESS", 1),
		provider("rack", "", "", 0),
		provider("host-1", "rack", "VCPU", 1), provider("host-2", "rack", "VCPU", 1), provider("disk", "rack", "DISK_GB", 1),
	)
	b := l.visit(l.admin, "#/find?resources=IPV4_ADDRESS%3D2")
	b.sees("This result spans 2 branches of site", `"On one"`, "--in-one")
	text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.body.innerText`))
	if err != nil || strings.Contains(text, "COMPUTE_NODE") {
		t.Errorf("for addresses: got the error %v and the text\n%s\nwant no advice to add COMPUTE_NODE", err, text)
	}
	b.do(chromedp.SetValue(chromedp.CSS(`select[name=in_one]`), "lab"), chromedp.Click(chromedp.CSS(`.question button`)))
	b.sees("No provider is marked as a lab", "treenode trait add lab-1 CUSTOM_LAB")

	b.do(chromedp.Navigate(l.url + "/ui/#/find?resources=VCPU%3D2"))
	b.sees("may span 2 machines. To mark them", "treenode trait add host-1 COMPUTE_NODE")
	b.do(chromedp.Navigate(l.url + "/ui/#/find?resources=VCPU%3D1,DISK_GB%3D1"))
	b.sees(`"On one"`, "Only if all of these are computers")
}
