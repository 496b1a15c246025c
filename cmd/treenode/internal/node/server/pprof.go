package server

import (
	"errors"
	"net"
	"net/http"
	"net/http/pprof" // registers on the default mux too, which is served nowhere
	"time"

	"github.com/treenode/treenode/internal/setting"
)

// pprofConnectionTimeout limits reading a profile request. There is no write
// timeout, because a profile takes as long as the request specifies.
const pprofConnectionTimeout = 10 * time.Second

// checkPprof rejects non-loopback addresses, with no override. Profiles reveal
// memory contents and are expensive to produce.
func checkPprof(addr string) error {
	if addr == "" {
		return nil
	}
	if local, err := isLoopback("pprof", addr); err != nil || !local {
		return setting.Errorf("pprof", "%q must be a loopback host:port, because profiles are served only to this machine", addr)
	}
	return nil
}

// servePprof serves Go's profiles at c.Pprof; see checkPprof. That port never has authentication.
func servePprof(c Config) (*http.Server, error) {
	listener, err := net.Listen("tcp", c.Pprof)
	if err != nil {
		return nil, setting.Errorf("pprof", "%w", err)
	}
	if c.ownUserOnly() {
		listener = userListener{listener}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	s := &http.Server{
		Handler: newAccess(c, listener.Addr(), nil).guard(mux, nil), ConnContext: withUserConn,
		ReadHeaderTimeout: pprofConnectionTimeout, ReadTimeout: pprofConnectionTimeout, MaxHeaderBytes: MaxHeaderBytes,
		Addr: listener.Addr().String(),
	}
	go func() {
		if err := s.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			c.Logger.Error("the profiling listener has stopped", "error", err)
		}
	}()
	return s, nil
}
