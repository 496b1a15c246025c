package clustercmd

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/digests"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// hangingTransport never responds.
type hangingTransport struct{}

func (hangingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// An explicit --timeout replaces the limit of each check, whether it is shorter or longer.
func TestDoctorTimeout(t *testing.T) {
	const endpoint = "http://127.0.0.1:80"
	for name, check := range map[string]struct {
		run       func(context.Context, *session.Session)
		byDefault time.Duration
	}{
		"endpoints": {func(ctx context.Context, s *session.Session) { queryEndpoints(ctx, s, s.Addresses) }, 3 * time.Second},
		"members":   {func(ctx context.Context, s *session.Session) { _, _, _ = fetchMembers(ctx, s, nil) }, 3 * time.Second},
		"nodes": {func(ctx context.Context, s *session.Session) {
			queryMembers(ctx, s, []wire.Member{{API: endpoint}, {API: endpoint}, {}})
		}, 3 * time.Second},
		"digests": {func(ctx context.Context, s *session.Session) {
			checkDigests(ctx, s, []digests.Member{{API: endpoint}}, &findings{})
		}, 6 * time.Second},
		"names": {func(ctx context.Context, s *session.Session) { checkNames(ctx, s, &findings{}) }, 9 * time.Second},
	} {
		// 30s is the flag's default, and applies only if it is given.
		for flag, want := range map[string]time.Duration{"": check.byDefault, "--timeout=1s": time.Second, "--timeout=30s": 30 * time.Second} {
			t.Run(name+flag, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cmd := NewDoctor()
					if err := cmd.ParseFlags([]string{flag}); err != nil {
						t.Fatal(err)
					}
					c, err := client.New([]string{endpoint}, client.WithHTTPClient(&http.Client{Transport: hangingTransport{}}))
					if err != nil {
						t.Fatal(err)
					}
					defer c.Close()
					start := time.Now()
					check.run(t.Context(), &session.Session{Client: c, Cmd: cmd, Addresses: []string{endpoint}})
					if got := time.Since(start); got != want {
						t.Errorf("gave up after %v, want %v", got, want)
					}
				})
			})
		}
	}
}
