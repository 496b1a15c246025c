package render

import "testing"

func TestFitScreen(t *testing.T) {
	const end = "\x1b[K\r\n"
	if got := fitScreen("a\nb\n", 0, 0); got != "a"+end+"b"+end {
		t.Errorf("without a size: %q", got)
	}
	if got := fitScreen("a line that is too long\nb\nc\nd\n", 14, 3); got != "a line that is"+end+"(3 more lines)"+end {
		t.Errorf("on a small screen: %q", got)
	}
}
