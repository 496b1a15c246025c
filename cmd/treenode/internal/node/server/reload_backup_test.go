package server

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/auth"
)

// slowListener accepts connections that send 2,000 bytes a second.
type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return slowConn{conn}, err
}

type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Second / 2000)
	return c.Conn.Write(b)
}

func withSlowAPI(c *Config) {
	listen := c.Simulated.ListenAPI
	c.Simulated.ListenAPI = func(addr string) (net.Listener, error) {
		l, err := listen(addr)
		return slowListener{l}, err
	}
}

// A slow backup completes, unless its client's CA is removed meanwhile.
func TestRemovedClientCAEndsBackup(t *testing.T) {
	for _, removed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := simulateSecure(t, 1, withSlowAPI)
			c.awaitReady(t)
			s := c.servers[0]
			client := c.client(t, loadPair(t, c.api.must(c.api.NewClient("ops", nil, time.Now().Add(time.Hour)))))
			for i := range 100 { // the archive then takes about 20 seconds
				write(t, client, s.URL(), fmt.Sprint(strings.Repeat("host", 40), i))
			}
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL()+"/v1/backup", nil)
			check(t, err)
			r.Header.Set(auth.TokenHeader, "admin")
			resp, err := client.Do(r)
			check(t, err)
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("got status %d, want 200", resp.StatusCode)
			}

			if removed {
				put(t, c.configs[0].TLS.ClientCA, newAuthority(t).pair.Cert)
			}
			s.Reload()
			if n, err := io.Copy(io.Discard, resp.Body); (err != nil) != removed {
				t.Errorf("CA removed: %t: got %d bytes and the error %v, want an error only after a removal", removed, n, err)
			}
		})
	}
}
