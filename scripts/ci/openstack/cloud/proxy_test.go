package cloud

import (
	"strings"
	"testing"
)

// The cloud runs only nightly, so this test shows at once if an edit of the manual would break it.
func TestManualHasTheProxyExample(t *testing.T) {
	t.Chdir("../../../..")
	got, err := proxyConfig("127.0.0.1:9", "proxy.pem", []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"bind 127.0.0.1:9 ssl crt proxy.pem", "server n3 127.0.0.1:3"} {
		if !strings.Contains(got, want) {
			t.Errorf("got the configuration %q, want one with %q", got, want)
		}
	}
}
