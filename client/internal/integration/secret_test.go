package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

func TestTokenSurvivesAnUnknownOutcome(t *testing.T) {
	for name, write := range map[string]func(context.Context, *client.Client) (string, error){
		"AddUser": func(ctx context.Context, c *client.Client) (string, error) {
			return c.AddUser(ctx, client.NewUser{Name: "bob"})
		},
		"IssueToken":      func(ctx context.Context, c *client.Client) (string, error) { return c.IssueToken(ctx, "ann", "") },
		"IssueAgentToken": func(ctx context.Context, c *client.Client) (string, error) { return c.IssueAgentToken(ctx, "host") },
		"MakeJoinToken": func(ctx context.Context, c *client.Client) (string, error) {
			made, err := c.MakeJoinToken(ctx, "", time.Hour)
			return made.Token, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := clienttest.New(t)
			handler := api.New(store.Node, api.Config{OtherUsers: func(string) string { return "" }})
			var lossy atomic.Bool
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			store.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) {
				if lossy.Load() && !strings.Contains(r.URL.Path, "agent:") { // an agent is added by a second write
					defer cancel()
					clienttest.LostAnswer(handler, w, r)
				}
				handler.ServeHTTP(w, r)
			})
			as := func(token string) *client.Client { return connect(t, []string{store.URL}, client.WithToken(token)) }
			must(as("admin").AddUser(ctx, client.NewUser{Name: "ann"}))(t)

			lossy.Store(true)
			token, err := write(ctx, as("admin"))
			lossy.Store(false)
			failed, _ := errors.AsType[*client.Error](err)
			if !client.IsUnknown(err) || token == "" || strings.Contains(err.Error(), token) {
				t.Fatalf("got token %q and %v, want a token and an unknown outcome that does not show it", token, err)
			}
			revision, again := store.Node.View().Tree.Revision(), client.WithRequestID(t.Context(), failed.RequestID)
			if got := must(write(client.WithNewToken(again, token), as("admin:admin")))(t); got != token {
				t.Errorf("with WithNewToken: got %q, want %q", got, token)
			}
			if failed.RequestID != "" {
				if got := must(write(again, as("admin")))(t); got != token {
					t.Errorf("on another client of the caller: got %q, want %q", got, token)
				}
				if got, _ := write(again, as("admin:admin")); got == token {
					t.Error("the request ID gave the token to a client with other credentials")
				}
			}
			if got := store.Node.View().Tree.Revision(); got != revision {
				t.Errorf("after the repetitions: got revision %d, want %d", got, revision)
			}
			_, err = write(client.WithNewToken(t.Context(), "tnu_guessable"), as("admin"))
			wantError(t, err, wire.Rejected, wire.CodeInvalid)
		})
	}
}

// A reconnection might get 429 for as long as wrong tokens come from the same address.
func TestWatchEndsWhenItsOnlyTokenIsRejected(t *testing.T) {
	store := clienttest.New(t)
	store.Next(func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/jsonl")
		fmt.Fprintln(w, `{"error": {"kind": "rejected", "code": "unauthenticated", "message": "removed"}}`)
	})
	for _, err := range connect(t, []string{store.URL}, client.WithToken("admin")).Watch(t.Context(), client.WatchOptions{}) {
		wantError(t, err, wire.Rejected, wire.CodeUnauthenticated)
		break
	}
}
