package browser

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// A driver controls one window of a browser.
type driver interface {
	navigate(url string) error
	// evaluate returns the value of a JavaScript expression, which must be a string.
	evaluate(expression string) (string, error)
}

// eventually calls try until it succeeds, and fails the test with its last error after a timeout.
func eventually(t *testing.T, try func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond) // between two tries
	}
}

// startGroup runs a program with an empty home directory. The test's end kills it with its children.
func startGroup(t *testing.T, env []string, name string, args ...string) *bufio.Reader {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); err != nil {
			t.Error(err)
		}
		_ = cmd.Wait() // it reports the signal
	})
	return bufio.NewReader(out)
}

type chromium struct{ tab }

func (c chromium) navigate(url string) error { return chromedp.Do(c.ctx, chromedp.Navigate(url)) }

func (c chromium) evaluate(expression string) (string, error) {
	c.deadline.Reset(patience)
	return chromedp.Run(c.ctx, chromedp.Evaluate[string](expression))
}

// firefox speaks Marionette, because Debian has no geckodriver. A message is its length, a colon, and JSON.
type firefox struct {
	conn   net.Conn
	reader *bufio.Reader
}

func startFirefox(t *testing.T) firefox {
	t.Helper()
	profile, address := t.TempDir(), freeAddress(t)
	_, port, _ := strings.Cut(address, ":")
	if err := os.WriteFile(filepath.Join(profile, "user.js"), []byte(`user_pref("marionette.port", `+port+");\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	startGroup(t, nil, "firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", profile)
	var f firefox
	eventually(t, func() (err error) {
		f.conn, err = net.Dial("tcp", address)
		return err
	})
	t.Cleanup(func() { f.conn.Close() })
	f.reader = bufio.NewReader(f.conn)
	if err := f.receive(&object{}); err != nil { // the greeting
		t.Fatal(err)
	}
	if _, err := f.call("NewSession", object{}); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f firefox) receive(message any) error {
	if err := f.conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	var length int64
	if _, err := fmt.Fscanf(f.reader, "%d:", &length); err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(f.reader, length))
	return cmp.Or(err, json.Unmarshal(text, message))
}

// call sends a command, and returns its value if that is a string.
func (f firefox) call(command string, parameters object) (string, error) {
	request, err := json.Marshal([]any{0, 1, "WebDriver:" + command, parameters})
	if err != nil {
		return "", err
	}
	if _, err := fmt.Fprintf(f.conn, "%d:%s", len(request), request); err != nil {
		return "", err
	}
	var kind, id int
	var failure, result object
	if err := f.receive(&[]any{&kind, &id, &failure, &result}); err != nil {
		return "", err
	}
	if failure != nil {
		return "", fmt.Errorf("%s: %v", command, failure["message"])
	}
	value, _ := result["value"].(string)
	return value, nil
}

func (f firefox) navigate(url string) error {
	_, err := f.call("Navigate", object{"url": url})
	return err
}

func (f firefox) evaluate(expression string) (string, error) {
	return f.call("ExecuteScript", object{"script": "return " + expression, "args": []string{}})
}

// webkit speaks WebDriver to WebKitGTK, which needs a display.
type webkit struct{ session string }

func startWebKit(t *testing.T) webkit {
	t.Helper()
	// Xvfb prints the number of a free display. Without its socket file and lock, it leaves nothing behind.
	display, err := startGroup(t, nil, "Xvfb", "-displayfd", "1", "-nolisten", "unix", "-nolock", "-screen", "0", "1400x1100x24").ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	address := freeAddress(t)
	_, port, _ := strings.Cut(address, ":")
	env := []string{"DISPLAY=:" + strings.TrimSpace(display), "WEBKIT_DISABLE_COMPOSITING_MODE=1", "NO_AT_BRIDGE=1"}
	startGroup(t, env, "WebKitWebDriver", "--port="+port)
	waitFor(t, "http://"+address+"/status")
	var created struct{ SessionID string }
	if err := post("http://"+address+"/session", object{"capabilities": object{}}, &created); err != nil {
		t.Fatal(err)
	}
	return webkit{"http://" + address + "/session/" + created.SessionID}
}

// post sends a WebDriver command, and decodes its value.
func post(url string, body object, value any) error {
	encoded, err := json.Marshal(body)
	if err != nil {
		return err
	}
	resp, err := (&http.Client{Timeout: patience}).Post(url, "application/json", bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	text, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("POST %s: %s", url, text)
	}
	return json.Unmarshal(text, &struct{ Value any }{value})
}

func (w webkit) navigate(url string) error { return post(w.session+"/url", object{"url": url}, nil) }

func (w webkit) evaluate(expression string) (value string, err error) {
	err = post(w.session+"/execute/sync", object{"script": "return " + expression, "args": []string{}}, &value)
	return value, err
}
