package setupcmd

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/login"
)

func TestReadPasted(t *testing.T) {
	line, err := login.Login{Endpoints: []string{"a:1"}, User: "ann", Token: strings.Repeat("x", 5000)}.Line()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		reads []string
		want  error
	}{
		"longer than a terminal's line": {[]string{line, "\r"}, nil},
		"wrapped":                       {[]string{line[:72] + "\r", line[72:144], "\r", line[144:] + "\r"}, nil},
		"given up":                      {[]string{line[:72] + "\r", "\r"}, login.ErrTruncated},
		"Ctrl-D":                        {[]string{line[:72], "\x04"}, login.ErrTruncated},
		"something else":                {[]string{"hello\r"}, login.ErrNoLine},
	} {
		var reads []io.Reader
		for _, text := range c.reads {
			reads = append(reads, strings.NewReader(text))
		}
		next := strings.NewReader("the next command")
		if _, err := readPasted(io.MultiReader(append(reads, next)...), io.Discard); !errors.Is(err, c.want) || next.Len() == 0 {
			t.Errorf("%s: got %v, want %v; %d later bytes are unread", name, err, c.want, next.Len())
		}
	}
}

func TestLoginDoesNotRepeatAnArgument(t *testing.T) {
	cmd := NewLogin()
	if err := cmd.RunE(cmd, []string{"s3cret"}); err == nil || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("got %v", err)
	}
}
