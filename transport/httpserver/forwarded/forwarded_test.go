package forwarded

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// newRequest returns a request from the given address, with headers given as "Name:
// value".
func newRequest(from string, headers ...string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/resource_providers", nil)
	r.Host, r.RemoteAddr = "node:8778", from
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Add(name, value)
	}
	return r
}

func TestClientAddressAndURL(t *testing.T) {
	proxies, err := Trust("10.0.0.0/24", "192.0.2.9", "fd00:1::/64", "::1")
	if err != nil {
		t.Fatal(err)
	}
	const node = "http://node:8778"
	for _, c := range []struct {
		name, peer string
		headers    []string
		client     string
		url        string
	}{
		{"no header", "10.0.0.7:1", nil, "10.0.0.7:1", node},
		{"not trusted", "10.0.1.7:1", []string{"X-Forwarded-For: 1.1.1.1", "X-Forwarded-Proto: https", "Forwarded: for=1.1.1.1;host=x"}, "10.0.1.7:1", node},
		{"one proxy", "10.0.0.7:1", []string{"X-Forwarded-For: 1.1.1.1", "X-Forwarded-Proto: https", "X-Forwarded-Host: cloud:8780"}, "1.1.1.1:0", "https://cloud:8780"},
		{"the same proxy as IPv4 in IPv6", "[::ffff:10.0.0.7]:1", []string{"X-Forwarded-For: 1.1.1.1"}, "1.1.1.1:0", node},
		{"what the client made up", "10.0.0.7:1", []string{"X-Forwarded-For: 9.9.9.9, 1.1.1.1"}, "1.1.1.1:0", node},
		{"made up in a line of its own", "10.0.0.7:1", []string{"X-Forwarded-For: 9.9.9.9", "X-Forwarded-For: 1.1.1.1"}, "1.1.1.1:0", node},
		{"made up to look like a proxy", "10.0.0.7:1", []string{"X-Forwarded-For: 9.9.9.9, 10.0.0.8, 1.1.1.1"}, "1.1.1.1:0", node},
		{"two proxies", "10.0.0.7:1", []string{"X-Forwarded-For: 9.9.9.9, 1.1.1.1, 192.0.2.9", "X-Forwarded-Proto: https, http"}, "1.1.1.1:0", "https://node:8778"},
		{"only proxies", "10.0.0.7:1", []string{"X-Forwarded-For: 10.0.0.9"}, "10.0.0.9:0", node},
		{"IPv6", "[fd00:1::7]:1", []string{"X-Forwarded-For: 2001:db8::1"}, "[2001:db8::1]:0", node},
		{"IPv6 with a port", "[fd00:1::7]:1", []string{"X-Forwarded-For: [2001:db8::1]:4711"}, "[2001:db8::1]:4711", node},
		{"IPv6 in brackets", "[::1]:1", []string{"X-Forwarded-For: [2001:db8::1]"}, "[2001:db8::1]:0", node},
		{"IPv4 with a port", "10.0.0.7:1", []string{"X-Forwarded-For: 1.1.1.1:4711"}, "1.1.1.1:4711", node},
		{"unknown", "10.0.0.7:1", []string{"X-Forwarded-For: 9.9.9.9, unknown", "X-Forwarded-Proto: https"}, "10.0.0.7:1", "https://node:8778"},
		{"a port beside the host", "10.0.0.7:1", []string{"X-Forwarded-Host: cloud", "X-Forwarded-Port: 8780", "X-Forwarded-Proto: HTTPS"}, "10.0.0.7:1", "https://cloud:8780"},
		{"the usual port", "10.0.0.7:1", []string{"X-Forwarded-Host: cloud", "X-Forwarded-Port: 443", "X-Forwarded-Proto: https"}, "10.0.0.7:1", "https://cloud"},
		{"a host of IPv6", "10.0.0.7:1", []string{"X-Forwarded-Host: [2001:db8::5]", "X-Forwarded-Port: 8780"}, "10.0.0.7:1", "http://[2001:db8::5]:8780"},
		{"a prefix", "10.0.0.7:1", []string{"X-Forwarded-Prefix: /cloud/"}, "10.0.0.7:1", node + "/cloud"},
		{"a prefix that is still there", "10.0.0.7:1", []string{"X-Forwarded-Prefix: /resource_providers"}, "10.0.0.7:1", node},
		{"nothing for a link", "10.0.0.7:1", []string{"X-Forwarded-Prefix: //evil", "X-Forwarded-Host: a/b", "X-Forwarded-Proto: javascript"}, "10.0.0.7:1", node},

		{"brackets without an address", "10.0.0.7:1", []string{"X-Forwarded-Host: [:]"}, "10.0.0.7:1", node},

		{"Forwarded", "10.0.0.7:1", []string{`Forwarded: for=1.1.1.1;proto=https;host="cloud:8780"`}, "1.1.1.1:0", "https://cloud:8780"},
		{"Forwarded, IPv6", "10.0.0.7:1", []string{`Forwarded: For="[2001:db8::1]:4711" ; Proto=https`}, "[2001:db8::1]:4711", "https://node:8778"},
		{"Forwarded, a hidden port", "10.0.0.7:1", []string{`Forwarded: for="1.1.1.1:_port"`}, "1.1.1.1:0", node},
		{"Forwarded, two proxies", "10.0.0.7:1", []string{`Forwarded: for=9.9.9.9;host=x, for=1.1.1.1;proto=https;host=cloud`, `Forwarded: for=10.0.0.8;proto=http;host=inner`}, "1.1.1.1:0", "https://cloud"},
		{"Forwarded, unknown", "10.0.0.7:1", []string{`Forwarded: for=9.9.9.9, for=unknown;proto=https`}, "10.0.0.7:1", "https://node:8778"},
		{"Forwarded, a name of the proxy's own", "10.0.0.7:1", []string{`Forwarded: for=_hidden, for="_SEVKISEK"`}, "10.0.0.7:1", node},
		{"Forwarded, quoted", "10.0.0.7:1", []string{`Forwarded: for="\1.1.1.1";host="cl\oud"`}, "1.1.1.1:0", "http://cloud"},
		{"Forwarded, broken by the client", "10.0.0.7:1", []string{`Forwarded: for="`, `Forwarded: for=1.1.1.1`}, "1.1.1.1:0", node},
		{"Forwarded, broken in the same line", "10.0.0.7:1", []string{`Forwarded: for=", for=1.1.1.1`}, "10.0.0.7:1", node},
		{"Forwarded, without who", "10.0.0.7:1", []string{`Forwarded: proto=https`, "X-Forwarded-For: 1.1.1.1"}, "1.1.1.1:0", "https://node:8778"},
		{"both say the same", "10.0.0.7:1", []string{`Forwarded: for=1.1.1.1`, "X-Forwarded-For: 1.1.1.1"}, "1.1.1.1:0", node},
		{"one is the client's own", "10.0.0.7:1", []string{`Forwarded: for=9.9.9.9`, "X-Forwarded-For: 1.1.1.1"}, "10.0.0.7:1", node},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := proxies.Client(newRequest(c.peer, c.headers...))
			if got := Scheme(r) + "://" + r.Host + Prefix(r); r.RemoteAddr != c.client || got != c.url {
				t.Errorf("%s by %s, want %s by %s", r.RemoteAddr, got, c.client, c.url)
			}
			if trusted := c.name != "not trusted"; ByProxy(r) != trusted {
				t.Errorf("by a proxy: %v", !trusted)
			}
		})
	}
	if r := newRequest("10.0.0.7:1", "X-Forwarded-For: 1.1.1.1"); (Proxies{}).Client(r) != r {
		t.Error("without proxies a header counts")
	}
}

func TestTrust(t *testing.T) {
	for bad, want := range map[string]string{"lb.example": "neither an address", "10.0.0.7/24": "10.0.0.0/24 for the network, or 10.0.0.7", "": "neither an address", "10.0.0.0/33": "neither an address"} {
		if _, err := Trust("::1", bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", bad, err, want)
		}
	}
}

// For any header, the resulting scheme, host and prefix form a valid URL.
func FuzzClient(f *testing.F) {
	f.Add(`for="[::1]:_x";proto=https, for=unknown;;host="a\"`, "1.1.1.1, [::1", "/a//b")
	f.Add(`;=,for==`, "]:[", "%2f")
	f.Add("A", "0", "*")
	proxies, err := Trust("0.0.0.0/0", "::/0")
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, forwarded, other, prefix string) {
		r := newRequest("10.0.0.7:1")
		r.Header = http.Header{"Forwarded": {forwarded}, "X-Forwarded-For": {other}, "X-Forwarded-Prefix": {prefix}, "X-Forwarded-Host": {other}}
		r = proxies.Client(r)
		if u, err := r.URL.Parse(Scheme(r) + "://" + r.Host + Prefix(r) + "/x"); err != nil || u.Host != r.Host || !strings.HasSuffix(u.Path, "/x") {
			t.Fatalf("headers %q, %q, %q give the URL %v, %v; want host %q and a path that ends in /x", forwarded, other, prefix, u, err, r.Host)
		}
	})
}
