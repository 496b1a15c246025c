package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
)

func TestErrorsHideSecretsInURLs(t *testing.T) {
	const address = "127.0.0.1:1"
	store := clienttest.New(t).URL
	credentials := []string{"http://ann:s3cret@" + address, "https://s3cret@" + address, "http://ann:s3cret/x@" + address}
	for line, urls := range map[string][]string{
		"tree --endpoint":   append(credentials, "ann:s3cret@"+address, "http://"+address+"?key=s3cret"),
		"doctor --endpoint": append(credentials, "ann:s3cret@"+address, "http://"+address+"?key=s3cret"),
		"health --endpoint": append(credentials, "ann:s3cret@"+address, "http://"+address+"?key=s3cret"),
		"bench --target":    append(credentials, "ann:s3cret@"+address, "http://"+address+"?key=s3cret"),
		"import --from-noauth --endpoint " + store + " --from": append(credentials, "http://"+address+"?key=s3cret"),
		"apply --endpoint " + store + " -f":                    credentials,
		"apply -o json --endpoint " + store + " -f":            credentials,
	} {
		for _, url := range urls {
			out, errs, code := run(t, "", append(strings.Fields(line), url)...)
			if code == 0 || strings.Contains(out+errs, "s3cret") {
				t.Errorf("%s %s: got exit code %d and %q, want a failure without the secret", line, url, code, out+errs)
			}
		}
	}
}

func TestServeHidesSecretsInAddresses(t *testing.T) {
	for _, flag := range []string{"--listen", "--peer-listen", "--advertise", "--join", "--trusted-proxies", "--allowed-hosts", "--pprof"} {
		for _, address := range []string{"ann:s3cret@127.0.0.1:1", "s3cret@127.0.0.1:1", "http://127.0.0.1:1?key=s3cret"} {
			out, errs, code := run(t, "", "serve", "--check", "--node-id", "n1", "--data-dir", t.TempDir(), flag, address)
			if code == 0 || strings.Contains(out+errs, "s3cret") || !strings.Contains(errs, flag[2:]) {
				t.Errorf("%s %s: got exit code %d and %q, want a failure that names the flag and not the secret", flag, address, code, out+errs)
			}
		}
	}
}
