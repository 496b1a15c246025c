package redact

import "testing"

func TestURL(t *testing.T) {
	for text, want := range map[string]string{
		"https://host:1/path":          "https://host:1/path",
		"[::1]:8778":                   "[::1]:8778",
		"https://ann:secret@host/path": "https://xxxxx@host/path",
		"https://secret@host":          "https://xxxxx@host",
		"ann:secret@host:1":            "xxxxx@host:1",
		"ann:se://cret@host:1":         "xxxxx@host:1",
		"http://ann:s/e@c%ret@host":    "http://xxxxx@host",
		"http://host/?key=secret":      "http://host/?xxxxx",
		"http://a:b@host#secret":       "http://xxxxx@host#xxxxx",
		"http://ann:se?cret@host":      "http://xxxxx",
		"http://host?to=a@b&k=secret":  "http://xxxxx",
	} {
		if got := URL(text); got != want {
			t.Errorf("URL(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestCredentials(t *testing.T) {
	for text, want := range map[string]string{
		`Get "http://ann:secret@host/a": EOF`:   `Get "http://xxxxx@host/a": EOF`,
		"HTTPS://secret@a and socks5://b:c@d:1": "HTTPS://xxxxx@a and socks5://xxxxx@d:1",
		"open http://ann:se/c@ret@host: failed": "open http://xxxxx@host: failed",
	} {
		if got := Credentials(text); got != want {
			t.Errorf("Credentials(%q) = %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{"http://host:8778/v1/users/ann@lab", "http://[::1]:1/a@b", "http://host:1: ask ann@lab", "ssh ann@host", "git+ssh://git@host/a"} {
		if got := Credentials(text); got != text {
			t.Errorf("Credentials(%q) = %q, want no change", text, got)
		}
	}
}
