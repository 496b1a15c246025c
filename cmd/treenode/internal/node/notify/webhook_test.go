package notify

import (
	"net/url"
	"testing"
	"time"
)

func TestRetryAfterUnit(t *testing.T) {
	for address, want := range map[string]time.Duration{
		"https://discord.com/api/webhooks/1/x/slack":           time.Millisecond,
		"https://ptb.discordapp.com/api/v6/webhooks/1/x/slack": time.Millisecond,
		"https://discord.com/api/v10/webhooks/1/x/slack":       time.Second,
		"https://chat.example/api/webhooks/1":                  time.Second,
	} {
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		if got := retryAfterUnit(u); got != want {
			t.Errorf("%s: got %v, want %v", address, got, want)
		}
	}
}
