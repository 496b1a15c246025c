package integration

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

// nginxPreamble keeps nginx in the foreground and in DIR. It leaves the block "http" open.
const nginxPreamble = `
daemon off;
master_process off;
pid DIR/nginx.pid;
events { worker_connections 1024; }
http {
	access_log off;
	client_body_temp_path DIR/body;
	proxy_temp_path DIR/proxy;
	fastcgi_temp_path DIR/fastcgi;
	uwsgi_temp_path DIR/uwsgi;
	scgi_temp_path DIR/scgi;
`

// Each proxy terminates TLS and offers HTTP/1.1 and HTTP/2. Below /filtered it
// forbids batches, and below /moved it redirects. nginx also closes connections
// after a few requests.
var proxyConfigs = map[string]struct {
	args   []string
	config string
}{
	"nginx": {[]string{"-e", "stderr", "-c"}, nginxPreamble + `
	client_body_buffer_size 1m;
	keepalive_requests 25;
	upstream node { server BACKEND; keepalive 8; }
	server {
		listen FRONTEND ssl http2;
		ssl_certificate DIR/server.pem;
		ssl_certificate_key DIR/server.pem;
		proxy_http_version 1.1;
		proxy_buffering off;
		proxy_set_header Connection "";
		proxy_set_header X-Forwarded-For $remote_addr;
		location / { proxy_pass http://node; }
		location /filtered/ { proxy_pass http://node/; }
		location = /filtered/v1/together { return 403; }
		location /moved/ { return 308 https://moved.example/; }
	}
}
`},
	"haproxy": {[]string{"-db", "-f"}, `
global
	maxconn 400
defaults
	mode http
	option forwardfor
	timeout connect 10s
	timeout client 60s
	timeout server 60s
listen node
	bind FRONTEND ssl crt DIR/server.pem alpn h2,http/1.1
	http-request deny if { path /filtered/v1/together }
	http-request redirect location https://moved.example/ code 308 if { path_beg /moved/ }
	http-request replace-path ^/filtered(.*) \1
	server n1 BACKEND
`},
}

// startProxy runs a proxy with config until the test ends, and returns
// its URL. The proxy uses the certificate of certified.
func startProxy(t *testing.T, name, config string, certified *httptest.Server) string {
	t.Helper()
	dir, address, certificate := t.TempDir(), unreachable(t), certified.TLS.Certificates[0]
	bundle := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(certificate.PrivateKey))(t)})...)
	ok(t, os.WriteFile(filepath.Join(dir, "server.pem"), bundle, 0o600))
	config = strings.NewReplacer("DIR", dir, "FRONTEND", address).Replace(config)
	ok(t, os.WriteFile(filepath.Join(dir, "config"), []byte(config), 0o600))

	cmd := exec.Command(filepath.Join(os.Getenv("TREENODE_TEST_PROXIES"), name), proxyConfigs[name].args...) //nolint:gosec // chosen by the tester
	cmd.Args = append(cmd.Args, filepath.Join(dir, "config"))
	cmd.Stderr = t.Output()
	ok(t, cmd.Start())
	running, exited := context.WithCancel(context.Background())
	go func() {
		_ = cmd.Wait() // it ends by a signal
		exited()
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGKILL) // fails if it has exited
		<-running.Done()
	})
	for pause(running, 10*time.Millisecond) {
		if conn, err := net.Dial("tcp", address); err == nil {
			ok(t, conn.Close())
			return "https://" + address
		}
	}
	t.Fatalf("%s exited", name)
	return ""
}

func skipWithoutProxies(t *testing.T) {
	t.Helper()
	if os.Getenv("TREENODE_TEST_PROXIES") == "" {
		t.Skip("set TREENODE_TEST_PROXIES to the directory of nginx and haproxy, or run .ci/run proxies")
	}
}

func TestThroughProxies(t *testing.T) {
	skipWithoutProxies(t)
	for name := range proxyConfigs {
		for _, protocol := range []string{"http/1.1", "h2"} {
			t.Run(name+" "+protocol, func(t *testing.T) {
				t.Parallel()
				testThroughProxy(t, name, protocol)
			})
		}
	}
}

func testThroughProxy(t *testing.T, proxy, protocol string) {
	store := api.New(storetest.New(), api.Config{})
	var batches atomic.Int32
	var loseNext atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == batchPath {
			batches.Add(1)
		}
		if loseNext.Swap(false) {
			lost(store, w, r)
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(node.Close)
	certified := startHTTP2(t, nil)
	config := strings.ReplaceAll(proxyConfigs[proxy].config, "BACKEND", node.Listener.Addr().String())
	url := startProxy(t, proxy, config, certified)
	secure := client.WithTLS(trusting(certified, protocol))
	c := connect(t, []string{url}, secure)

	var negotiated atomic.Value
	must(c.Cluster(httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		negotiated.Store(info.Conn.(*tls.Conn).ConnectionState().NegotiatedProtocol) //nolint:forcetypeassert // the URL is https
	}})))(t)
	if got := negotiated.Load(); got != protocol {
		t.Fatalf("negotiated %v", got)
	}

	createAndRead(t, c, "batched", 200)
	if batches.Swap(0) == 0 {
		t.Error("no call was batched")
	}
	createAndRead(t, connect(t, []string{url}, secure, client.WithBatching(false)), "unbatched", 60)
	createAndRead(t, connect(t, []string{url + "/filtered"}, secure), "filtered", 60)
	if n := batches.Load(); n != 0 {
		t.Errorf("%d batches, although batching is off or filtered", n)
	}

	// If the node's response is lost, the proxy reports 502 and the retry is deduplicated.
	loseNext.Store(true)
	if result := must(c.CreateProvider(t.Context(), root("once")))(t); !result.Replayed {
		t.Errorf("the retry of a lost write returned %+v", result)
	}

	_, err := connect(t, []string{url + "/moved"}, secure).CreateProvider(t.Context(), root("moved"))
	if wantError(t, err, wire.Rejected, wire.CodeInvalid); !strings.Contains(err.Error(), "https://moved.example/") {
		t.Errorf("%v does not name the redirect's target", err)
	}

	// Streams work, too.
	ok(t, c.Backup(t.Context(), io.Discard))
	i := 0
	for event, err := range c.Watch(within(t, time.Minute), client.WatchOptions{}) {
		ok(t, err)
		if event.Change != nil {
			break
		}
		i++
		must(c.CreateProvider(t.Context(), root(fmt.Sprint("watched", i))))(t)
	}
}
