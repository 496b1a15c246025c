package integration

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/api"
)

// manualExample returns the manual's configuration for a balancer. It changes only addresses and paths.
func manualExample(t *testing.T, balancer string, nodes []*httptest.Server) string {
	t.Helper()
	page := string(must(os.ReadFile("../../../docs/operating/load-balancer.md"))(t))
	_, section, _ := strings.Cut(page, "\n## "+balancer+"\n")
	blocks := strings.Split(section, "```")
	if len(blocks) < 3 {
		t.Fatalf("the manual has no example for %s", balancer)
	}
	changes := []string{"bind :8780", "bind FRONTEND", "listen 8780", "listen FRONTEND"}
	for _, file := range []string{"haproxy/cloud.pem", "nginx/cloud.crt", "nginx/cloud.key"} {
		changes = append(changes, "/etc/"+file, "DIR/server.pem")
	}
	for i, node := range nodes {
		changes = append(changes, fmt.Sprintf("10.0.0.%d:8778", i+1), node.Listener.Addr().String())
	}
	config := strings.NewReplacer(changes...).Replace(blocks[1])
	if !strings.Contains(config, "FRONTEND") || strings.Contains(config, ":8778") {
		t.Fatalf("got the configuration\n%s\nwant only the test's addresses in it", config)
	}
	if balancer == "nginx" {
		return nginxPreamble + config + "}\n"
	}
	return config
}

// startBackend serves h until the test ends.
func startBackend(t *testing.T, h http.Handler) *httptest.Server {
	t.Helper()
	var config net.ListenConfig
	config.SetMultipathTCP(false) // such a socket does not support dropPackets
	s := &httptest.Server{Listener: must(config.Listen(t.Context(), "tcp", "127.0.0.1:0"))(t), Config: &http.Server{Handler: h}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// dropPackets makes a listener ignore attempts to connect, as a machine without power does.
func dropPackets(t *testing.T, l net.Listener) {
	t.Helper()
	socket := must(l.(*net.TCPListener).SyscallConn())(t)
	ok(t, socket.Control(func(fd uintptr) {
		ok(t, syscall.AttachLsf(int(fd), []syscall.SockFilter{{Code: syscall.BPF_RET}})) //nolint:staticcheck // its replacement only assembles filters
	}))
}

// failedReads sends a read for each of three nodes, without retries, and returns how many fail. A read that the
// balancer leaves unanswered fails the test: by default, both would wait for a minute or longer.
func failedReads(t *testing.T, web *http.Client, url string) int32 {
	var failed atomic.Int32
	var reads sync.WaitGroup
	for range 3 {
		ctx := within(t, 45*time.Second)
		request := must(http.NewRequestWithContext(ctx, http.MethodGet, url+"/v1/providers", nil))(t)
		reads.Go(func() {
			resp, err := web.Do(request)
			if err == nil {
				resp.Body.Close()
			}
			if err != nil || resp.StatusCode != http.StatusOK {
				failed.Add(1)
			}
			if ctx.Err() != nil {
				t.Errorf("got %v, want a response from the balancer", err)
			}
		})
	}
	reads.Wait()
	return failed.Load()
}

func TestManualBalancers(t *testing.T) {
	skipWithoutProxies(t)
	t.Run("nginx repeats a renewal", testRepeatedRenewal)
	for _, c := range []struct {
		balancer, fault string
		failsAtFirst    bool // until the balancer's checks have noticed the fault
	}{
		{"nginx", "silent", false},
		{"nginx", "hanging", false},
		{"haproxy", "silent", false},
		{"haproxy", "hanging", true},
		{"haproxy", "cut off", true},
	} {
		t.Run(c.balancer+" "+c.fault, func(t *testing.T) {
			t.Parallel()
			store := api.New(storetest.New(), api.Config{})
			var broken atomic.Bool
			faulty := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case !broken.Load():
					store.ServeHTTP(w, r)
				case c.fault == "cut off":
					w.WriteHeader(http.StatusServiceUnavailable)
				default:
					<-t.Context().Done()
				}
			})
			nodes := []*httptest.Server{startBackend(t, store), startBackend(t, store), startBackend(t, faulty)}
			certified := startHTTP2(t, nil)
			url := startProxy(t, c.balancer, manualExample(t, c.balancer, nodes), certified)
			secure := trusting(certified, "http/1.1")
			web := &http.Client{Transport: &http.Transport{TLSClientConfig: secure}}
			if failed := failedReads(t, web, url); failed > 0 {
				t.Fatalf("got %d failed reads before the fault, want none", failed)
			}

			broken.Store(true)
			if c.fault == "silent" {
				dropPackets(t, nodes[2].Listener)
			}
			ctx := within(t, time.Minute)
			for failedReads(t, web, url) > 0 {
				if !c.failsAtFirst || !pause(ctx, 100*time.Millisecond) {
					t.Fatal("got a failed read, want the other nodes to serve all reads")
				}
			}
			createAndRead(t, connect(t, []string{url}, client.WithTLS(secure)), "after", 10)
		})
	}
}

// nginx keeps using a node that hangs or is cut off. A job stops if three renewals in a row fail there.
func testRepeatedRenewal(t *testing.T) {
	hanging := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })
	cutOff := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	healthy := api.New(storetest.New(), api.Config{})
	nodes := []*httptest.Server{startBackend(t, hanging), startBackend(t, cutOff), startBackend(t, healthy)}
	certified := startHTTP2(t, nil)
	url := startProxy(t, "nginx", manualExample(t, "nginx", nodes), certified)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: trusting(certified, "http/1.1")}}

	body := strings.NewReader(`{"consumers": ["7c9e6679-7425-40de-944b-e07fc1f90ae7"]}`)
	request := must(http.NewRequestWithContext(within(t, time.Minute), http.MethodPost, url+"/v1/holds/renew", body))(t)
	request.Header.Set("Content-Type", "application/json")
	resp, err := web.Do(request)
	ok(t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("got the status %d, want 200 from the healthy node", resp.StatusCode)
	}
}
