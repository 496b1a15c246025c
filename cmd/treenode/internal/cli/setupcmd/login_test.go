package setupcmd

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client/login"
)

func TestReadPasted(t *testing.T) {
	t.Parallel()
	line, err := login.Login{Endpoints: []string{"a:1"}, User: "ann", Token: strings.Repeat("x", 5000)}.Line()
	if err != nil {
		t.Fatal(err)
	}
	const pause = ""
	for name, c := range map[string]struct {
		pieces []string
		want   error
	}{
		"longer than a terminal's line": {[]string{line, pause, "\r"}, nil},
		"wrapped":                       {[]string{line[:72] + "\r", pause, line[72:144], "\r", line[144:] + "\r"}, nil},
		"a mail, line by line":          {[]string{"Hi Ann,\r", "\r", line + "\r", "\r", "Again: " + line + "\r", "Bye\r"}, nil},
		"after a sentence and a pause":  {[]string{"Here it is:\r", pause, line + "\r"}, nil},
		"after a long mail":             {[]string{strings.Repeat("Some words.\r", 8000), line + "\r"}, nil},
		"damaged, with more after it":   {[]string{line[:72] + line[80:] + "\r", "Bye\r"}, login.ErrCorrupt},
		"given up":                      {[]string{line[:72] + "\r", "\r"}, login.ErrTruncated},
		"Ctrl-D":                        {[]string{line[:72], "\x04"}, login.ErrTruncated},
		"something else":                {[]string{"hello\r", pause, "\r"}, login.ErrNoLine},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, w := io.Pipe()
				defer r.Close()
				var written atomic.Int64
				go func() {
					for _, piece := range c.pieces {
						time.Sleep(pauseTime / 2)
						if piece == pause {
							time.Sleep(time.Minute)
						}
						io.WriteString(w, piece)
						written.Add(1)
					}
				}()
				_, err := readPasted(r, io.Discard)
				if left := len(c.pieces) - int(written.Load()); !errors.Is(err, c.want) || left > 0 {
					t.Errorf("got %v with %d pieces left for the shell, want %v and none", err, left, c.want)
				}
			})
		})
	}
}

func TestSetEndpointsAddsTheDefaultPort(t *testing.T) {
	t.Parallel()
	o := loginOptions{endpoints: []string{"192.0.2.7", "gpu-2:9000", "fd00::1", "https://lab.example"}}
	all := []login.Login{{Endpoints: []string{"other:8778"}, CA: "other"}, {Endpoints: []string{"gpu-2:9000"}, CA: "ours"}}
	next, _, err := o.withEndpoints(all, func(string, []string) bool { return false })
	const want = "192.0.2.7:8778 gpu-2:9000 [fd00::1]:8778 https://lab.example"
	if got := strings.Join(next.Endpoints, " "); err != nil || got != want || next.CA != "ours" {
		t.Errorf("got %q of the CA %q, %v; want %q of ours", got, next.CA, err, want)
	}
}

func TestSetEndpointsFindsAClusterThatHasMoved(t *testing.T) {
	t.Parallel()
	o := loginOptions{endpoints: []string{"new:8778"}}
	all := []login.Login{{Endpoints: []string{"new:8778"}, CA: "former"}, {Endpoints: []string{"old:8778"}, CA: "ours"}}
	if next, _, err := o.withEndpoints(all, func(ca string, _ []string) bool { return ca == "ours" }); err != nil || next.CA != "ours" {
		t.Errorf("got the login of the CA %q, %v; want that of ours", next.CA, err)
	}
}

func TestLoginDoesNotRepeatAnArgument(t *testing.T) {
	cmd := NewLogin()
	if err := cmd.RunE(cmd, []string{"s3cret"}); err == nil || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("got %v", err)
	}
}
